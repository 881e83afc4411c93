"""GRANT cannot widen what its account holds."""

from __future__ import annotations

from tests.unit.session.security.stories import Story


def test_an_owner_of_databases(story: Story) -> None:
    story.tell(r"""
        CREATE ROLE readers
        GRANT ALL ON `shop\_%`.* TO u WITH GRANT OPTION
        u: GRANT SELECT ON `shop\_a`.* TO ann REQUIRE SUBJECT '/CN=nobody' => 1044
        u: GRANT SELECT ON `shop\_a`.* TO u WITH MAX_USER_CONNECTIONS 0 MAX_STATEMENT_TIME 0 => 1044
        GRANT SELECT ON `shop\_a`.* TO readers REQUIRE SSL => 1133
        u: GRANT ALL ON `shop_%`.* TO u => 1044
        u: GRANT ALL ON `shop\_a%`.* TO ann
        REVOKE DECRYPT ON `shop\_%`.* FROM u
        u: GRANT ALL ON `shop\_b`.* TO w
        w: CREATE DATABASE shop_b
        w: CREATE TABLE shop_b.t AS SELECT 1 AS id
        w: ALTER TABLE shop_b.t ADD s TEXT ENCRYPTED DEFAULT 'x'
        w: SELECT s FROM shop_b.t => [('<secret>',)]
    """)


def test_a_row_of_defaults_needs_insert_on_any_one_column(story: Story) -> None:
    story.tell("""
        CREATE DATABASE other
        CREATE TABLE other.t (a INT DEFAULT 1, b INT DEFAULT 2)
        ann: INSERT INTO other.t VALUES () => 1142
        GRANT INSERT (a) ON other.t TO ann
        ann: INSERT INTO other.t VALUES ()
        ann: INSERT INTO other.t VALUES (3, 4) => 1142
        SELECT * FROM other.t => [(1, 2)]
    """)
