"""The calls that are not deterministic but have no effect, so that a statement with them can run again."""

from __future__ import annotations

from typing import Final

from fauna.ir.expressions import Op
from fauna.ir.operations import CallbackFunction, NeverNull

_READING: Final = frozenset(
    """
    uv_get variable_ seq_last seq_read get_insert_id save_ recall_ refuse_row refuse_auto recursion_ended ts_utc tick hash_of
    f_benchmark f_connection_id f_curdate f_current_role f_current_user f_curtime f_database f_found_rows f_is_free_lock
    f_is_used_lock f_last_insert_id f_load_file f_now f_rand f_random_bytes f_row_count f_sys_guid f_sysdate f_unix_timestamp
    f_user f_utc_date f_utc_time f_utc_timestamp f_uuid f_uuid_short f_version
    """.split()
)


def has_no_effect(node: Op) -> bool:
    """Tell whether a call that is not deterministic does no more than return a value, warn or fail."""
    operation = node.operation
    return isinstance(operation, NeverNull) or isinstance(operation, CallbackFunction) and operation.name in _READING
