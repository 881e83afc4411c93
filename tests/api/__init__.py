"""Tests of the HTTP API, on a server, on `faunadb console` and on a query node."""
