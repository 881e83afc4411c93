"""A query node before a MariaDB server, with a door of the tests' own between them."""
