"""The import path `fauna.aio`, an alias of the module `fauna.client.aio`."""

import sys

from fauna.client import aio
from fauna.client.aio import *  # noqa: F403 (for type checkers, which do not follow the alias)

sys.modules[__name__] = aio
