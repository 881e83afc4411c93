"""Commands that only talk to a server do not load the parser or the engine, which would take most of their time."""

import subprocess
import sys


def test_client_commands_do_not_import_the_parser():
    code = "import sys, fauna.cli.sql, fauna.cli.shell_commands, fauna.cli.cluster; assert 'fauna.parser' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], check=True)
