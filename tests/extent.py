"""The extent of generators, fuzzers and soaks: short in `make test`, and full with FAUNA_TEST_FULL=1, as in `make test-long`."""

import os

FULL = os.environ.get("FAUNA_TEST_FULL") == "1"


def extent(short: int, full: int) -> int:
    """Return the number of seeds, statements or rounds for this run."""
    return full if FULL else short
