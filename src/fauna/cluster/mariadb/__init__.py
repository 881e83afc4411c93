"""Management of one MariaDB server: its process, configuration, relay logs and cloning."""
