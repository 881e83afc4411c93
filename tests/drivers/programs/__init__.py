"""Tests of MariaDB's command-line programs: mariadb, mariadb-admin, mariadb-dump and mariadb-secure-installation."""
