"""A hybrid clock that is ahead of the system clock says so."""

from fauna.clock import HybridClock, ManualClock


def test_it_warns_once_and_only_of_a_large_difference(caplog):
    system = ManualClock()
    clock = HybridClock(system)
    clock.observe(system.utc_us() + 1_000_000)
    assert clock.now_us() == system.utc_us() + 1_000_000 and not caplog.text
    clock.observe(system.utc_us() + 3_600_000_000)
    assert clock.now_us() == clock.now_us() > system.utc_us()
    assert caplog.text.count("behind the latest commit") == 1
    system.advance(3601)
    assert clock.now_us() == system.utc_us()
