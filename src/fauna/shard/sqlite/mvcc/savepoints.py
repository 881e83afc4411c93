"""Rollback points of a transaction: its start, the client's savepoints and the start of a statement.

A statement of several writes needs its own savepoint only if something was written since the last point; otherwise rolling
back to that point undoes just the statement. A single INSERT therefore costs no SAVEPOINT.
"""

from __future__ import annotations

from collections.abc import Sequence

from fauna.errors import error
from fauna.shard.sqlite.mvcc.spilled_writes import SpilledWrites
from fauna.shard.sqlite.mvcc.write_set import Change
from fauna.shard.sqlite.writer import Writer


class _Point:
    """A rollback point. `mark` is the number of changes before it.

    `name` is the client's name, or "" for a statement's savepoint and for one whose name was reused. `in_engine`
    is False for a point that was set before a private view was resumed.
    """

    __slots__ = ("in_engine", "mark", "name", "physical")

    def __init__(self, name: str, physical: str) -> None:
        self.name = name
        self.physical = physical
        self.mark = 0
        self.in_engine = False


class Savepoints:
    """The savepoints of a transaction. Those set before its first write are passed to SQLite by `begin`."""

    __slots__ = ("_begun", "_dirty", "_every_row", "_images", "_points", "_serial", "kept", "statements", "writer", "wrote")

    def __init__(self, writer: Writer) -> None:
        self.writer = writer
        self._points: list[_Point] = []
        self.statements: list[_Point | None] = []  # running statements; None: uses the last point
        self._serial = 0
        self._begun = False
        self._images = self._every_row = False
        self.kept = 0  # the number of changes while no engine transaction is open
        self._dirty = False  # something has been written since the last point
        self.wrote = False  # something has been written since the beginning

    def begin(self, changes: Sequence[Change] = (), *, images: bool = False, every_row: bool = False) -> None:
        """Begin or restart the engine transaction: replay the frozen `changes`, and set each savepoint at its position."""
        self.writer.begin(images=images, every_row=every_row)
        self._images, self._every_row = images, every_row
        self._begun = True
        done = 0
        for point in self._points:
            if point.mark > done:
                self.writer.repeat(changes[done : point.mark])
                done = point.mark
            self._set_in_engine(point)
        if done < len(changes):
            self.writer.repeat(changes[done:])
        self._dirty = len(changes) > (self._points[-1].mark if self._points else 0)
        self.wrote = bool(changes)

    def begin_spilled(self, spilled: SpilledWrites) -> None:
        """Do `begin` for a spilled write set. The savepoints keep their marks, because its tracked rows are restored."""
        self.writer.begin(images=self._images, every_row=self._every_row)
        for point in self._points:
            spilled.replay(point.physical)
            self.writer.savepoint(point.physical)
            point.in_engine = True
        spilled.replay(None)
        self.resume()

    def physical_name(self, name: str) -> str:
        return self._points[self._index(name)].physical

    def suspend(self) -> None:
        """Remove the savepoints from a private view: rolling back to one would also undo the rows that it imports later."""
        self._release_from(0)

    def resume(self) -> None:
        """Continue in an engine transaction that has all changes, such as that of a suspended view."""
        self._begun = self._dirty = self.wrote = True

    def must_exist(self, name: str) -> None:
        self._index(name)

    def is_in_engine(self, name: str) -> bool:
        return self._points[self._index(name)].in_engine

    def _set_in_engine(self, point: _Point) -> None:
        point.mark = self.writer.savepoint(point.physical)
        point.in_engine = True

    def _release_from(self, index: int) -> None:
        """Release the engine's savepoints for the points from `index` on."""
        found = [point for point in self._points[index:] if point.in_engine]
        if found:
            self.writer.release(found[0].physical)
        for point in found:
            point.in_engine = False

    def give_up(self, kept: int) -> None:
        """Record that the engine transaction was rolled back, to restart with `kept` changes. Statement savepoints are
        dropped.
        """
        for own in self.statements:
            if own is not None and own in self._points:
                self._points.remove(own)
        self.statements.clear()
        self._begun = False
        self.kept = kept

    def note_images(self) -> None:
        """Start capturing row values. Nothing must have changed yet."""
        self._images = True
        self.writer.change_capture.begin(images=True, every_row=self._every_row)

    def written(self) -> None:
        self._dirty = self.wrote = True

    # -- client savepoints

    @property
    def are_set(self) -> bool:
        return bool(self._points)

    def set(self, name: str) -> None:
        for point in self._points:
            if point.name == name:
                point.name = ""
        self._release_unreachable()
        self._push(name)

    def _release_unreachable(self) -> None:
        """Release the trailing points whose names were reused, because a failed statement rolls back to the last point."""
        while self._points and not self._points[-1].name and self._points[-1] not in self.statements:
            out_of_reach = self._points.pop()
            if self._begun and out_of_reach.in_engine:
                self.writer.release(out_of_reach.physical)
                self._dirty = self.wrote

    def rollback_to(self, name: str) -> int:
        """Roll back to a savepoint and return the number of changes before it."""
        index = self._index(name)
        if self._begun:
            self._rollback_to_point(self._points[index])
        del self._points[index + 1 :]
        self.kept = self._points[index].mark
        return self.kept

    def release(self, name: str) -> None:
        index = self._index(name)
        if self._begun:
            self._release_from(index)
            self._dirty = self.wrote
        del self._points[index:]
        self._release_unreachable()

    # -- statement savepoints

    def begin_statement(self) -> None:
        self.statements.append(self._push("") if self._dirty else None)

    def end_statement(self, *, keep: bool) -> None:
        if not self.statements:
            return  # the transaction has ended meanwhile
        own = self.statements.pop()
        if not keep and self._dirty:
            self._undo_since_last_point()
        if own is not None:
            self.writer.release(own.physical)
            self._points.remove(own)
            self._dirty = True

    def _undo_since_last_point(self) -> None:
        if self._points:
            self._rollback_to_point(self._points[-1])
        else:
            self.writer.rollback()
            self.begin(images=self._images, every_row=self._every_row)

    def _rollback_to_point(self, point: _Point) -> None:
        self.writer.rollback_to(point.physical, point.mark)
        self._dirty = False

    def _push(self, name: str) -> _Point:
        self._serial += 1
        point = _Point(name, f"fauna_{self._serial}")
        if self._begun:
            self._set_in_engine(point)
            self._dirty = False
        else:
            point.mark = self.kept
        self._points.append(point)
        return point

    def _index(self, name: str) -> int:
        for index, point in enumerate(self._points):
            if point.name == name:
                return index
        raise error("SAVEPOINT_DOES_NOT_EXIST", name)
