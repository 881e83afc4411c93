"""Who may come in, and what they may do there.

For      accounts, roles, their passwords and privileges: what is stored of them, and what follows from it.
Not for  the packets of a login (`wire.auth`), the statements about accounts (`session.accounts.users` and its like), what a
         statement needs.

    accounts.py, stored_documents.py    the store: all changes of one statement are one transaction
    roster.py                           all accounts and roles of one moment, and what each may do; immutable
    privileges.py, privilege_names.py   privileges by level, and whether a need is met
    granting.py                         what GRANT and REVOKE make of them
    account_texts.py                    SHOW GRANTS, SHOW CREATE USER
    passwords.py, known_passwords.py    stored forms; what is known of them beside the rows
    hashed_text.py, hashes.py           what HASHED columns keep of a text; the threads that hash, while nothing is locked

Invariant: a session asks the roster of now (`session.security.granted_privileges`), so a change counts at once.
"""
