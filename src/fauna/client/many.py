"""A compatibility alias of `executemany`: import paths in `fauna.client` do not move."""

from fauna.client.executemany import BYTES_MAX, PARAMS_MAX, ROWS_MAX, run_many

__all__ = ["BYTES_MAX", "PARAMS_MAX", "ROWS_MAX", "run_many"]
