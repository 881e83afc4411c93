"""Each due time of an event starts one run, whatever happens to its definition or to the scheduler."""

import random
from dataclasses import replace
from datetime import datetime, timedelta

import pytest

from fauna.catalog.events import Event
from fauna.session.events.timetable import Timetable


def at(second):
    return str(datetime(2030, 1, 1) + timedelta(seconds=second))


def started(timetable, now):
    found = []
    while (entry := timetable.first()) is not None and entry.due <= now:
        found.append(entry.due)
        timetable.start(entry, now)
    return found


@pytest.mark.parametrize("seed", range(20))
@pytest.mark.parametrize("interval", [None, 1, 3, 1000])
def test_changes_neither_repeat_nor_skip_a_run(seed, interval):
    dice = random.Random(seed)
    schedule = {"interval": str(interval), "unit": "SECOND", "starts": at(5)} if interval else {"execute_at": at(5)}
    event = Event("d", "e", "DO 1", created=at(0), altered=at(0), **schedule)
    timetable, runs = Timetable(), []
    for second in range(30):
        now = at(second)
        for step in range(4):
            change = dice.choice(["none", "comment", "rename", "pause", "disable"])
            begun = max(event.altered, at(second - dice.randrange(3)))  # a slow ALTER records when it began
            if change == "comment":
                event = replace(event, comment=f"{second} {step}", altered=begun)
            elif change == "rename":
                event = replace(event, name=f"e{second}_{step}", altered=begun)
            elif change == "pause":
                timetable.update([event], is_on=False, now=now)
            elif change == "disable" and interval:
                timetable.update([replace(event, status="DISABLED")], is_on=True, now=now)
                event = replace(event, altered=now)
            timetable.update([replace(event)], is_on=True, now=now)
            runs += started(timetable, now)
    assert runs == [at(second) for second in range(5, 30, interval or 1000)]


def test_runs_are_skipped_while_the_scheduler_is_off():
    event = Event("d", "e", "DO 1", created=at(0), altered=at(0), interval="10", unit="SECOND", starts=at(5))
    timetable = Timetable()
    for second, is_on in ((0, True), (1, False), (7, True)):
        timetable.update([event], is_on=is_on, now=at(second))
    assert timetable.first().due == at(15)


def test_a_run_whose_claim_met_an_alter_is_due_again():
    event = Event("d", "e", "DO 1", created=at(0), altered=at(0), interval="10", unit="SECOND", starts=at(5))
    timetable = Timetable()
    timetable.update([event], is_on=True, now=at(0))
    entry = timetable.first()
    timetable.start(entry, at(5))
    timetable.update([replace(event, altered=at(5))], is_on=True, now=at(5))
    timetable.cancel(entry, at(5))
    assert started(timetable, at(6)) == [at(5)]


@pytest.mark.parametrize("name", ["e", "other"])
def test_a_new_event_of_the_same_second_runs_too(name):
    event = Event("d", "e", "DO 1", created=at(0), altered=at(0), execute_at=at(0), series=1)
    timetable = Timetable()
    for each in (event, replace(event, name=name, series=2)):
        timetable.update([each], is_on=True, now=at(0))
        assert started(timetable, at(0)) == [at(0)]
