"""The move of a running FaunaDB server into a cluster (`faunadb cluster import`). It is a client of both."""
