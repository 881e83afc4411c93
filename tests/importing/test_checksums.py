"""The checksums of an import ignore the order of rows, but not which row a value is in."""

import pytest

from fauna.exporting.snapshot import Column
from fauna.importing.server.checksums import Checksums


def checksums(rows):
    found = Checksums([Column(name, "int", "int", generated=name == "g") for name in "abg"])
    list(found.passing(map(tuple, rows.split())))
    return found


@pytest.mark.parametrize(("rows", "names"), [("456 123", ""), ("126 453", "g"), ("153 426", "ab"), ("123 457", "g")])
def test_values_in_other_rows(rows, names):
    assert [column.name for column in checksums("123 456").differing(checksums(rows))] == list(names)
