"""Client connections to a MySQL server, on which the SDK, the follower and all other clients are built.

`interface.Link` is the API of a connection, and `server_link.ServerLink` implements it over the MySQL protocol. The other
modules hold addresses, placeholders, the binary protocol, rows, exceptions, and the reading of a server's definitions.
This package does not execute SQL itself. The link to a session in this process is `client.embedded_link`.
"""
