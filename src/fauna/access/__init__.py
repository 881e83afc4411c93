"""Access control: accounts, roles, passwords and privileges.

For      storing accounts and roles, and deciding what they may do.
Not for  login packets (`wire.auth`), account statements (`session.accounts`), or the privileges that a statement requires.

    accounts.py, stored_documents.py    the account store: all changes of one statement are one transaction
    acl.py                              the ACL snapshot: an immutable copy of all accounts, roles and grants
    privileges.py, privilege_names.py   privileges by level, and privilege checks
    granting.py                         the effect of GRANT and REVOKE
    account_sql.py                      SHOW GRANTS, SHOW CREATE USER
    passwords.py, password_cache.py     stored password hashes; cached digests for logins without TLS
    server_keys.py, tls_files.py        the server's keys and certificate; self_signed.py generates one
    secrets/                            ENCRYPTED and HASHED columns, and their keys

Invariant: a session always checks against the current ACL snapshot, so a change takes effect at once.
"""
