"""Type inference for a single imported value."""

from __future__ import annotations

import pytest

from fauna.importing.files import dates, encodings, numbers


@pytest.mark.parametrize(
    ("value", "point", "comma"),
    [
        ("12", "12", "12"),
        ("-3.5", "-3.5", None),
        ("1,234", "1234", "1.234"),
        ("1.234", "1.234", "1234"),
        ("0.123", "0.123", None),
        ("1.234.567,89", None, "1234567.89"),
        ("1,234,567.89", "1234567.89", None),
        ("1\xa0234,5", None, "1234.5"),
        ("1'234.50", "1234.50", None),
        ("1.25E+01", "12.5", None),
        ("(12.5)", "-12.5", None),
        ("12.5-", "-12.5", None),
        ("\u2212" + "3", "-3", "-3"),
        ("\uff11\uff12", "12", "12"),
        ("$5", "5", "5"),
        ("-$5", "-5", "-5"),
        ("12 kg", "12", "12"),
        ("007", None, None),
        ("A12", None, None),
        ("1,2,3", None, None),
        ("12,34.5", None, None),
    ],
)
def test_numbers(value: str, point: str | None, comma: str | None) -> None:
    for mark, expected in ((".", point), (",", comma)):
        if expected is None:
            with pytest.raises(ValueError):
                numbers.number(value, mark)
        else:
            assert numbers.number(value, mark) == expected


@pytest.mark.parametrize(
    ("value", "readings"),
    [
        ("2024-01-31", {"": "2024-01-31"}),
        ("31/01/2024", {"dmy": "2024-01-31"}),
        ("1/31/2024 1:30 PM", {"mdy": "2024-01-31 13:30:00"}),
        ("01/02/2024", {"dmy": "2024-02-01", "mdy": "2024-01-02"}),
        ("01.02.2024", {"dmy": "2024-02-01"}),
        ("01/02/03", {"dmy": "2003-02-01", "mdy": "2003-01-02", "ymd": "2001-02-03"}),
        ("31 Jan 2024", {"": "2024-01-31"}),
        ("January 31st, 2024", {"": "2024-01-31"}),
        ("2024\u5e741\u670831\u65e5", {"": "2024-01-31"}),
        ("2024-01-31T23:30:00-05:00", {"": "2024-02-01 04:30:00"}),
        ("2024-01-31 12:00 AM", {"": "2024-01-31 00:00:00"}),
    ],
)
def test_dates(value: str, readings: dict[str, str]) -> None:
    found = dates.moment(value)
    assert found is not None and {order: found.literal(order) for order in found.orders} == readings


@pytest.mark.parametrize(
    "value", ["2024-02-30", "31/31/2024", "5 Foo 2024", "2024-01-31 25:00", "1-2", "version 2", "2024-01-31 13:00 PM"]
)
def test_no_dates(value: str) -> None:
    assert dates.moment(value) is None


@pytest.mark.parametrize(
    ("codec", "text"),
    [
        ("cp1252", "J\u00fcrgen M\u00fcller,K\u00f6ln\nAna\u00efs,Gen\u00e8ve"),
        ("cp1252", "2;caf\u00e9"),
        ("cp1252", "It\u2019s,don\u2019t"),
        ("cp1252", "\u201cGr\u00f6\u00dfe\u201d,5 m\u00b2,20 \u00b0C,3 \u20ac"),
        ("cp1250", "\u0141ukasz \u017bak,\u0141\u00f3d\u017a\n\u015awi\u0119ty,Gda\u0144sk"),
        ("cp1251", "\u0418\u0432\u0430\u043d \u041f\u0435\u0442\u0440\u043e\u0432,\u041c\u043e\u0441\u043a\u0432\u0430"),
        ("gb18030", "1,\u4e2d\u6587"),
        ("big5", "\u5f35\u4e09,\u81fa\u5317"),
        ("cp932", "\u5c71\u7530\u592a\u90ce,\u6771\u4eac\n\u30b9\u30ba\u30ad,\u5927\u962a"),
        ("cp949", "\uae40\ucca0\uc218,\uc11c\uc6b8\n\ubc15\uc601\ud76c,\ubd80\uc0b0"),
    ],
)
def test_character_sets(codec: str, text: str) -> None:
    found = encodings.recognised(text.encode(codec))
    assert found is not None and text.encode(codec).decode(found) == text
