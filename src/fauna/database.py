"""The import path `fauna.database`, an alias of the module `fauna.client.database`."""

import sys

from fauna.client import database
from fauna.client.database import *  # noqa: F403 (for type checkers, which do not follow the alias)

sys.modules[__name__] = database
