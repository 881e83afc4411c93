"""Account management statements: CREATE USER, GRANT, roles, and their SHOW forms."""
