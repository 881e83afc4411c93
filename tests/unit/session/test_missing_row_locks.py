"""A write that searches all shards for a primary key locks that key only where the row is, or everywhere if it is missing."""

from contextlib import closing

import pytest

from fauna.sqltypes import MustWait
from tests.unit.session.security.stories import Story


@pytest.fixture
def story(tmp_path):
    made = Story(tmp_path / "data", 4)
    with closing(made.instance):
        made.tell("""
            CREATE TABLE t (id INT PRIMARY KEY, a INT, n INT) PARTITION BY KEY (a)
            INSERT INTO t SELECT seq, seq, 0 FROM seq_1_to_8
        """)
        yield made


@pytest.mark.parametrize(("write", "left"), [("UPDATE t SET n = n + 5", [(6,)]), ("DELETE FROM t", [])])
def test_a_waiter_does_not_deadlock_with_the_holder_of_its_row(story, write, left):
    for key in range(1, 9):
        story.tell(f"ann: BEGIN\nann: SELECT n FROM t WHERE id = {key} FOR UPDATE")
        with pytest.raises(MustWait):
            story.session("bob").execute(f"{write} WHERE id = {key}", inline=False)
        story.tell(f"""
            ann: UPDATE t SET n = n + 1 WHERE id = {key}
            ann: COMMIT
            bob: {write} WHERE id = {key}
            SELECT n FROM t WHERE id = {key} => {left}
        """)


def test_a_missing_key_is_locked_on_every_shard(story):
    story.tell("ann: BEGIN\nann: UPDATE t SET n = 1 WHERE id = 99\nbob: SET innodb_lock_wait_timeout = 0")
    for place in range(1, 9):
        story.tell(f"bob: INSERT INTO t VALUES (99, {place}, 0) => 1205")
