"""CALL of stored procedures and of the system procedures in the schema `fauna`.

For      `stored_procedures.call`, the entry point; `system_procedures` maps each `fauna.…` name to its handler.  Handlers are
         grouped by subject: `backup`, `blocks` (for followers), `change_streams`, `proofs`, `secrets`.
Not for  CREATE PROCEDURE (`ddl`), or the backup, change stream, chain and resharding services themselves.
"""
