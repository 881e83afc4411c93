"""A patch for mypyc's generated C, so that an old value is released only after the new one is stored.

mypyc (2.5) releases an attribute's old value before it stores the new one, and puts a finished closure or generator on its
free list before clearing it.  A release can run arbitrary code (a finalizer, a weak reference's callback, a switch to another
thread).  If that code reads the attribute, it reads freed memory; if it creates a closure, it gets the one that is still
being cleared.  CPython solves this with Py_SETREF: https://docs.python.org/3/c-api/refcounting.html

`mend` recognizes these two patterns.  It refuses any other release through a pointer, so that a newer mypyc must be reviewed.
"""

from __future__ import annotations

import re

_STORE = re.compile(
    r"""
    ^(?P<indent>[ ]*)
    (?: if [ ] \( (?P<checked>[^\n]+) [ ] != [ ] NULL \) [ ] \{ \n [ ]* )?
    CPy_DECREF\( (?P<place>[^\n]+->\w+) \); \n
    (?(checked) [ ]* \} \n )
    [ ]* (?P=place) [ ] = [ ] (?P<value>[^\n]+); \n
    """,
    re.MULTILINE | re.VERBOSE,
)
# The three parts of the exception that a coroutine is handling, which its frame holds as one struct.
_STORE_OF_EXCEPTION = re.compile(
    r"""
    ^(?P<indent>[ ]*) if [ ] \( (?P<place>[^\n]+->\w+) \.f0 [ ] != [ ] NULL \) [ ] \{ \n
    [ ]* CPy_DECREF\( (?P=place) \.f0 \); \n
    [ ]* CPy_DECREF\( (?P=place) \.f1 \); \n
    [ ]* CPy_DECREF\( (?P=place) \.f2 \); \n
    [ ]* \} \n
    [ ]* (?P=place) [ ] = [ ] (?P<value>[^\n]+); \n
    """,
    re.MULTILINE | re.VERBOSE,
)
_EXCEPTION_STORED_FIRST = (
    r"\g<indent>{ tuple_T3OOO released = \g<place>; \g<place> = \g<value>; "
    r"if (released.f0 != NULL) { Py_DECREF(released.f0); Py_DECREF(released.f1); Py_DECREF(released.f2); } }\n"
)
_FREE_LIST = re.compile(
    r"""
    ^(?P<head> [ ]* if [ ] \( (?P<slot>\w+_free_instance) [ ] == [ ] NULL \) [ ] \{ \n )
    [ ]* (?P=slot) [ ] = [ ] self; \n
    (?P<clearing> (?: (?! [ ]* return; ) [^\n]* \n )*? )
    (?P<indent> [ ]* ) return; \n
    """,
    re.MULTILINE | re.VERBOSE,
)
_PUT_ON_FREE_LIST = re.compile(r"\w+_free_instance = self;")
# Integers are not patched: releasing one runs no Python code.
_RELEASE = re.compile(r"\bCPy_X?DECREF\([^;\n]*->[^;\n]*\);")


class UnknownShapeError(Exception):
    """The C contains a release that `mend` does not recognize."""


def mend(source: str) -> str:
    """Return `source` with every value released after its replacement is stored.

    Raise UnknownShapeError if a release through a pointer, or a use of a free list, matches no known pattern.
    """
    expected = len(_PUT_ON_FREE_LIST.findall(source))
    cleared_first = r"\g<head>\g<clearing>\g<indent>if (\g<slot> == NULL) { \g<slot> = self; return; }\n"
    mended, free_lists = _FREE_LIST.subn(cleared_first, source)
    if free_lists != expected:
        raise UnknownShapeError(f"{expected} free lists, {free_lists} of the known shape")
    mended = _STORE.sub(_stored_first, mended)
    mended = _STORE_OF_EXCEPTION.sub(_EXCEPTION_STORED_FIRST, mended)
    unknown = _RELEASE.search(mended)
    if unknown is not None:
        raise UnknownShapeError(unknown.group())
    return mended


def _stored_first(store: re.Match[str]) -> str:
    indent, place, value = store["indent"], store["place"], store["value"]
    if store["checked"] not in (None, place):
        raise UnknownShapeError(store.group())
    return f"{indent}{{ PyObject *released = {place}; {place} = {value}; Py_XDECREF(released); }}\n"
