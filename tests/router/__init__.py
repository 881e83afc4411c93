"""Tests of a query node in front of a MariaDB server, with a fake proxy between them."""
