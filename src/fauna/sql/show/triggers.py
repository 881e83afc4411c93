"""The text of CREATE TRIGGER and CREATE EVENT for stored triggers and events."""

from __future__ import annotations

from fauna.catalog.events import Event
from fauna.catalog.literals import definer_clause, quote_name, quote_text
from fauna.catalog.triggers import Trigger
from fauna.sql.event_times import local

_STATUS = {"ENABLED": "ENABLE", "DISABLED": "DISABLE", "SLAVESIDE_DISABLED": "DISABLE ON SLAVE"}


def show_create_trigger(trigger: Trigger) -> str:
    return f"CREATE {_definer(trigger.definer)} {trigger.definition}"


def show_create_event(event: Event) -> str:
    words = ["CREATE", _definer(event.definer), "EVENT", quote_name(event.name), "ON SCHEDULE", _schedule(event)]
    words += ["ON COMPLETION PRESERVE" if event.preserve else "ON COMPLETION NOT PRESERVE", _STATUS[event.status]]
    words += [f"COMMENT {quote_text(event.comment)}"] if event.comment else []
    return " ".join([*words, "DO", event.body])


def _definer(definer: str) -> str:
    user, _, host = definer.rpartition("@")
    return definer_clause(user, host)


def _schedule(event: Event) -> str:
    if event.execute_at:
        return f"AT '{local(event, event.execute_at)}'"
    ends = f" ENDS '{local(event, event.ends)}'" if event.ends else ""
    return f"EVERY {event.interval} {event.unit} STARTS '{local(event, event.starts)}'{ends}"
