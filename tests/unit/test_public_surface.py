"""The public surface is frozen: no name that users, stored data or other releases rely on is removed or renamed.

`python -m tests.unit.public_surface` records additions in `public_surface.txt`.
"""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests.unit import public_surface


def test_nothing_public_is_removed_or_renamed() -> None:
    missing = sorted(public_surface.recorded() - public_surface.facts())
    assert not missing, "These parts of the public surface are gone:\n" + "\n".join(missing)


@pytest.mark.parametrize(
    "program",
    [
        "from fauna.database import connect; import fauna.client.database as same; assert fauna.database is same",
        "import fauna.aio, fauna.client.aio; assert fauna.aio is fauna.client.aio",
        "from fauna.client import comma_separated, many, packed; comma_separated.comma_separated, many.run_many, packed.unpacked",
        "from fauna.link.interface import Answer; Answer.must_end_well",
        "import fauna; fauna.settings.Settings, fauna.errors.StartError",
        "import fauna, sys; assert [name for name in sys.modules if name.startswith('fauna.')] == []",
    ],
)
def test_documented_imports_work_in_a_new_process(program: str) -> None:
    subprocess.run([sys.executable, "-c", f"import fauna; {program}"], check=True, timeout=60)
