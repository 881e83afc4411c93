"""Import from a running MySQL or MariaDB server."""
