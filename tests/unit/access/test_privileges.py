"""The privileges that suffice for each operation, at each level."""

from __future__ import annotations

import pytest

from fauna.access.privileges import GrantedPrivileges, Grants, RequiredPrivilege, matches

SELECT = frozenset({"SELECT"})


def test_a_privilege_counts_on_all_levels_below() -> None:
    on_column = RequiredPrivilege("SELECT", "shop", "t", ("a",))
    for grants in (
        Grants(SELECT), Grants(databases={"shop": SELECT}), Grants(tables={("shop", "t"): SELECT}),
        Grants(columns={("shop", "t", "a"): SELECT}),
    ):  # fmt: skip
        assert not GrantedPrivileges((grants,)).lacks(on_column)
        assert GrantedPrivileges((grants,)).lacks(RequiredPrivilege("UPDATE", "shop", "t", ("a",)))
        assert GrantedPrivileges((Grants(), grants)).first_lacking(
            [on_column, RequiredPrivilege("DROP", "shop", "t")]
        ) == RequiredPrivilege("DROP", "shop", "t")
    assert GrantedPrivileges((Grants(databases={"shop": SELECT}),)).lacks(RequiredPrivilege("SELECT", "shops", "t", ("a",)))


def test_columns_may_come_from_several_roles() -> None:
    a, b = Grants(columns={("d", "t", "a"): SELECT}), Grants(columns={("d", "t", "b"): SELECT})
    assert not GrantedPrivileges((a, b)).lacks(RequiredPrivilege("SELECT", "d", "t", ("a", "b")))
    assert GrantedPrivileges((a,)).lacks(RequiredPrivilege("SELECT", "d", "t", ("a", "b")))
    assert not GrantedPrivileges((a,)).lacks(RequiredPrivilege("SELECT", "d", "t", ()))
    assert GrantedPrivileges((a,)).lacks(RequiredPrivilege("SELECT", "d", "t")) and GrantedPrivileges((a,)).lacks(
        RequiredPrivilege("SELECT", "d", "u", ())
    )


def test_the_pattern_that_says_most_counts_alone() -> None:
    granted_privileges = GrantedPrivileges(
        (Grants(databases={"shop%": SELECT, r"shop\_1": frozenset({"INSERT"}), "%": frozenset({"DROP"})}),)
    )
    assert granted_privileges.lacks(RequiredPrivilege("SELECT", "shop_1", "t")) and not granted_privileges.lacks(
        RequiredPrivilege("INSERT", "shop_1", "t")
    )
    assert not granted_privileges.lacks(RequiredPrivilege("SELECT", "shopX1", "t")) and not granted_privileges.lacks(
        RequiredPrivilege("DROP", "other", "t")
    )


@pytest.mark.parametrize(
    ("pattern", "name", "expected"),
    [
        ("a", "a", True), ("a", "b", False), ("%", "", True), ("a%", "abc", True), ("a%c", "abbc", True), ("a%c", "abb", False),
        ("a_c", "abc", True), (r"a\_c", "abc", False), (r"a\_c", "a_c", True), (r"a\%", "ab", False), (r"a\%", "a%", True),
        ("%b%", "aabaa", True), ("a_", "a", False), ("", "a", False), ("%a%b%c", "xxaxbxbxc", True),
    ],
)  # fmt: skip
def test_patterns(pattern: str, name: str, expected: bool) -> None:
    assert matches(pattern, name) is expected
