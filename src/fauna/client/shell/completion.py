"""Tab completion: catalog names that fit the context, functions, keywords, commands and files."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Final

from prompt_toolkit.completion import CompleteEvent, Completer, Completion, PathCompleter
from prompt_toolkit.document import Document

from fauna.catalog.literals import quote_name
from fauna.client.shell.commands import LETTERS
from fauna.client.shell.completion_context import Wanted, wanted
from fauna.client.shell.names import NameReader
from fauna.parser.keywords import RESERVED

OFFERED_MAX: Final = 200
TYPED_MIN: Final = 2  # characters typed before completions appear without Tab
KEYWORDS: Final = tuple(
    """ADD ALL ALTER ANALYZE AND AS ASC AUTO_INCREMENT AVG BEGIN BETWEEN BIGINT BLOB BY CALL CASCADE CASE CAST CHECK COALESCE
    COLLATE COLUMN COLUMNS COMMIT CONCAT CONSTRAINT COUNT CREATE CROSS CURRENT_TIMESTAMP DATABASE DATABASES DATE
    DATETIME DECIMAL DEFAULT DELETE DESC DESCRIBE DISTINCT DOUBLE DROP DUPLICATE ELSE END ENUM EXISTS EXPLAIN FALSE
    FLASHBACK FOR FOREIGN FORK FROM GRANT GROUP GROUP_CONCAT HAVING IF IFNULL IGNORE IN INDEX INNER INSERT INT INTERVAL INTO
    IS JOIN JSON JSON_EXTRACT KEY LEFT LIKE LIMIT MAX MIN MODIFY NOT NOW NULL OFFSET ON OR ORDER OUTER OVER PARTITION
    PRIMARY PROCESSLIST RECURSIVE REFERENCES REGEXP RELEASE RENAME REPLACE REVOKE RIGHT ROLLBACK ROW_NUMBER SAVEPOINT
    SELECT SERIALIZABLE SET SHOW START STATUS SUM SYSTEM_TIME TABLE TABLES TEXT THEN TIMESTAMP TO TRANSACTION TRUE
    TRUNCATE UNION UNIQUE UNSIGNED UPDATE USE USING VALUES VARCHAR VARIABLES VIEW WARNINGS WHEN WHERE WITH""".split()
)
_PLAIN_NAME: Final = re.compile(r"[A-Za-z_$\u0080-\uffff][\w$]*\Z")
_COMMAND: Final = re.compile(r"\s*\\(\w*)\Z")


class SqlCompleter(Completer):
    def __init__(self, reader: NameReader) -> None:
        self._reader = reader
        self._paths = PathCompleter(expanduser=True)

    def get_completions(self, document: Document, complete_event: CompleteEvent) -> Iterable[Completion]:
        before = document.text_before_cursor
        command = _COMMAND.match(before)
        if command:
            for letter, name in LETTERS.items():
                if letter.startswith(command[1]) and name.help:
                    yield Completion(letter, -len(command[1]), display=f"\\{letter}", display_meta=name.help)
            return
        place = wanted(before, document.text_after_cursor)
        if place.kind == "file":
            yield from self._paths.get_completions(Document(place.start), complete_event)
        elif complete_event.completion_requested or place.before or len(place.start) >= TYPED_MIN:
            for text in list(self._fitting(place))[:OFFERED_MAX]:
                yield Completion(text, -len(place.start))

    def _fitting(self, place: Wanted) -> Iterator[str]:
        start = place.start.lstrip("`").lower()
        found = dict.fromkeys(name for name in self._reader.names().fitting(place) if name.lower().startswith(start))
        yield from map(_quoted, found)
        if place.kind == "column" and not place.before and not place.start.startswith("`"):
            for word in KEYWORDS:
                if word.lower().startswith(start):
                    yield word.lower() if place.start.islower() else word


def _quoted(name: str) -> str:
    """Quote a name if a statement requires that."""
    return name if _PLAIN_NAME.match(name) and name.upper() not in RESERVED else quote_name(name)
