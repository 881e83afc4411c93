"""A compatibility alias of `csv_output`: import paths in `fauna.client` do not move."""

from fauna.client.csv_output import comma_separated

__all__ = ["comma_separated"]
