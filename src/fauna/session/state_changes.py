"""Session state tracking: reports changed variables and the default database to the client.

Drivers rely on it: one that sees `SET NAMES koi8r` in the reply decodes later results in that character set.
https://mariadb.com/kb/en/ok_packet/#session-state-info
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.nodes import immutable
from fauna.session.variables import shown

if TYPE_CHECKING:
    from fauna.session.state import State


@immutable
class StateChanges:
    """The session state changes to report.

    variables  the names and values that were set, filtered by `session_track_system_variables`
    schema     the default database, '' for none; None if it was not selected again
    any        something was set, and `session_track_state_change` is on
    """

    variables: tuple[tuple[str, str], ...]
    schema: str | None
    any: bool


def state_changes(session: State) -> StateChanges | None:
    """Return the changes since the last call, or None if the client tracks none of them."""
    variables = session.variables
    names, schema_chosen = variables.names_set, variables.schema_chosen
    values = variables.values
    wanted = values["session_track_system_variables"]
    tracked = names if wanted == "*" else [name for name in wanted.split(",") if name in names]
    reported = StateChanges(
        tuple([(name, shown(values[name])) for name in tracked if name in values]),
        (session.database or "") if schema_chosen and values["session_track_schema"] else None,
        values["session_track_state_change"],
    )
    variables.names_set = {}
    variables.schema_chosen = False
    return reported if reported.variables or reported.schema is not None or reported.any else None
