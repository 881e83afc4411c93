"""A RIGHT JOIN is run as the LEFT JOIN that it equals, so that it can use the left table's indexes."""

from fauna import database


def test_a_right_join_has_the_plan_of_the_mirrored_left_join():
    with database.connect(path=":memory:", database="d") as db:
        db.execute("CREATE TABLE u (id INT PRIMARY KEY, mail VARCHAR(40), g INT, KEY by_mail (mail))")
        db.execute("CREATE TABLE o (id INT PRIMARY KEY, mail VARCHAR(40))")
        right, left = [
            [(row.table, row.key) for row in db.query(f"EXPLAIN SELECT SUM(g) FROM {join} ON o.mail = u.mail")]
            for join in ("u RIGHT JOIN o", "o LEFT JOIN u")
        ]
        assert right == left == [("o", None), ("u", "by_mail")]
