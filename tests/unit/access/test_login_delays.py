"""Failed logins get increasing delays; other clients are not delayed."""

from __future__ import annotations

from fauna.access.login_delays import (
    FORGOTTEN_AFTER_S,
    FREE,
    FREE_IN_ALL,
    LONGEST_S,
    REPLY_DELAY_MAX_S,
    UNDELAYED_FAILURES,
    LoginDelays,
)


class Tries:
    def __init__(self) -> None:
        self.now_s = 0.0
        self.delays = LoginDelays(lambda: self.now_s)

    def once(self, user: str, host: str, *, accepted: bool = False) -> float:
        wait_s = self.delays.before(user, host)
        self.delays.ended(user, host, accepted=accepted)
        return wait_s


def test_it_grows_for_who_fails_and_ends_with_a_right_password() -> None:
    tries = Tries()
    waits = [tries.once("ann", "10.0.0.1") for _ in range(10)]
    assert waits[:FREE] == [0.0] * FREE
    assert waits[FREE:6] == [0.25, 0.5, 1.0] and waits[-1] == LONGEST_S
    assert tries.once("ann", "10.0.0.2") == tries.once("bea", "10.0.0.1") == 0.0
    assert tries.once("ann", "10.0.0.1", accepted=True) == LONGEST_S
    assert tries.once("ann", "10.0.0.1") == 0.0


def test_it_is_forgotten() -> None:
    tries = Tries()
    for _ in range(9):
        tries.once("ann", "10.0.0.1")
    tries.now_s += FORGOTTEN_AFTER_S + 1
    assert tries.once("ann", "10.0.0.1") == 0.0


def test_a_host_that_tries_many_users_waits_but_who_was_there_before_does_not() -> None:
    tries = Tries()
    tries.once("ann", "10.0.0.1", accepted=True)
    for number in range(FREE_IN_ALL + 3):
        tries.once(f"user{number}", "10.0.0.1")
    assert tries.once("another", "10.0.0.1") == 2.0
    assert tries.once("ann", "10.0.0.1", accepted=True) == tries.once("another", "10.0.0.2") == 0.0


def test_a_user_that_many_hosts_try_is_slowed_only_from_where_he_never_was() -> None:
    tries = Tries()
    tries.once("ann", "10.0.0.1", accepted=True)
    for number in range(FREE_IN_ALL + 3):
        tries.once("ann", f"10.0.1.{number}")
    assert tries.once("ann", "10.0.0.9") == 2.0
    assert tries.once("ann", "10.0.0.1") == 0.0


def test_programs_of_this_machine_do_not_slow_each_other() -> None:
    tries = Tries()
    for number in range(100):
        tries.once(f"user{number}", "localhost")
    assert tries.once("ann", "localhost") == 0.0


def test_nobody_is_refused_unheard() -> None:
    tries = Tries()
    for _ in range(1000):
        tries.delays.before("ann", "10.0.0.1")
        tries.once("ann", "10.0.0.1")
    assert tries.once("ann", "10.0.0.1", accepted=True) == LONGEST_S


def test_failures_are_told_one_after_the_other() -> None:
    tries = Tries()
    assert max(tries.delays.refusal_delay_s() for _ in range(UNDELAYED_FAILURES)) < 0.001
    assert 0.04 < tries.delays.refusal_delay_s() < 0.06
    assert max(tries.delays.refusal_delay_s() for _ in range(1000)) == REPLY_DELAY_MAX_S
    assert tries.delays.refusal_delay_s(waited_s=4.0) == REPLY_DELAY_MAX_S - 4
    tries.now_s += REPLY_DELAY_MAX_S
    assert 0.0 < tries.delays.refusal_delay_s() < 0.1
    tries.now_s += 10
    assert tries.delays.refusal_delay_s() == 0.0
