"""Tests of real clusters: MariaDB data nodes, their agents, a coordinator and query nodes."""
