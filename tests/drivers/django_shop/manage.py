"""Django's own commands: manage.py HOST PORT USER PASSWORD DATABASE COMMAND …"""

from __future__ import annotations

import sys

from configured import configure
from django.core.management import execute_from_command_line

configure(*sys.argv[1:6])  # also in the workers of `test --parallel`, which import this module unless they are forked

if __name__ == "__main__":
    execute_from_command_line(["manage.py", *sys.argv[6:]])
