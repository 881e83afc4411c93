"""Release of the classes that `dataclass(frozen=True, slots=True)` leaves behind.

The decorator replaces the class with a copy that has slots. The generated `__setattr__` and `__delattr__` still refer to the
original, which keeps it alive. A server has hundreds of such classes, and their originals take over a megabyte.
"""

from __future__ import annotations

import gc
import sys


def release_replaced_classes() -> None:
    """Free the originals of the dataclasses that FaunaDB has imported so far."""
    for name, module in list(sys.modules.items()):
        if name.startswith("fauna.") and module is not None:  # None marks a module whose import is blocked
            for value in list(vars(module).values()):
                if isinstance(value, type) and value.__module__ == name and "__dataclass_fields__" in vars(value):
                    forget_original(value)
    gc.collect()


def forget_original(cls: type) -> None:
    """Make the generated methods of a frozen dataclass refer to the class itself."""
    for method in ("__setattr__", "__delattr__"):
        for cell in getattr(vars(cls).get(method), "__closure__", None) or ():
            if isinstance(cell.cell_contents, type) and cell.cell_contents.__name__ == cls.__name__:
                cell.cell_contents = cls
