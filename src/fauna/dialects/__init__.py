"""Framework adapters: the SQLAlchemy dialect and the Django backend.

They serve `create_engine("faunadb:///./data")` and `ENGINE = "fauna.dialects.django"`, embedded or against a server, through
the PEP 249 module. Each is the framework's own MySQL dialect with a different way of connecting. They do not change the
meaning of SQL: a statement behaves as it does on a server.

Invariants
  - SQLAlchemy and Django are imported only by programs that use them; neither is installed with the package.
  - The dialects keep MySQL's names, so that code written for MySQL (Alembic, pandas, applications) works.
"""
