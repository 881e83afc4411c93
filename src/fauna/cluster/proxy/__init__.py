"""The agent's proxy, through which query nodes and other agents reach a MariaDB server."""
