"""Game progress: players run as asyncio tasks, and each can take back the last move."""

import asyncio
from pathlib import Path

import fauna
from fauna import aio

CHANGED_SINCE_PREVIEW = 1020
TABLES = (
    """CREATE TABLE IF NOT EXISTS player (
        name VARCHAR(20) PRIMARY KEY, level INT NOT NULL DEFAULT 1, gold INT NOT NULL DEFAULT 0 CHECK (gold >= 0))""",
    """CREATE TABLE IF NOT EXISTS item (
        id INT AUTO_INCREMENT PRIMARY KEY, owner VARCHAR(20) NOT NULL, name VARCHAR(40) NOT NULL,
        FOREIGN KEY (owner) REFERENCES player (name))""",
)


async def finish_level(db, player):
    await db.execute("UPDATE player SET level = level + 1, gold = gold + 50 WHERE name = %s", (player,))


async def buy(db, player, item, price):
    """Buy an item, and return the id of the commit."""

    async def purchase(tx):
        await tx.execute("UPDATE player SET gold = gold - %s WHERE name = %s", (price, player))
        await tx.execute("INSERT INTO item (owner, name) VALUES (%s, %s)", (player, item))

    await db.run(purchase, attempts=5)
    return (await db.query("SELECT @@last_commit")).scalar()


async def query_with_retries(db, statement, attempts=10):
    """Repeat a statement that loses a deadlock. `db.run` does not fit, because FLASHBACK cannot run inside a transaction."""
    for attempt in range(1, attempts + 1):
        try:
            return await db.query(statement)
        except fauna.Error as problem:
            if not problem.retryable or attempt == attempts:
                raise
            await asyncio.sleep(0.01 * attempt)


async def undo(db, player, commit):
    """Take back a commit. The game needs no inverse for any move, because the database knows what the commit changed."""
    flashback = f"FLASHBACK TRANSACTION '{commit}'"
    preview = await query_with_retries(db, f"{flashback} DRY RUN")
    total = preview.first()
    if total.conflicts:
        conflict = next(row for row in preview if row.kind == "conflict")
        print(f"{player}: too late to undo, the {conflict.table} has changed since")
        return
    try:
        await query_with_retries(db, f"{flashback} EXPECT '{total.digest}'")
    except fauna.Error as problem:
        if problem.errno != CHANGED_SINCE_PREVIEW:
            raise
        print(f"{player}: too late to undo, a row has changed since the preview")
        return
    print(f"{player}: undone, {total.rows} rows put back")


async def play(pool, player, *, hesitates):
    async with pool.connection() as db:
        await db.execute("INSERT IGNORE INTO player (name) VALUES (%s)", (player,))
        for _ in range(3):
            await finish_level(db, player)
        await buy(db, player, "lantern", 40)
        regret = await buy(db, player, "cursed sword", 100)
        if hesitates:
            await finish_level(db, player)
        await undo(db, player, regret)


async def main():
    async with aio.pool(path=Path(__file__).parent / "data", database="game", size=4) as pool:
        async with pool.connection() as db:
            for table in TABLES:
                await db.execute(table)
        await asyncio.gather(*(play(pool, player, hesitates=player == "ogre") for player in ("elf", "ogre", "wizard")))
        async with pool.connection() as db:
            standings = """SELECT player.name, level, gold, GROUP_CONCAT(item.name ORDER BY item.id SEPARATOR ', ') AS items
                FROM player LEFT JOIN item ON owner = player.name GROUP BY player.name, level, gold ORDER BY player.name"""
            for row in await db.query(standings):
                print(f"{row.name}: level {row.level}, {row.gold} gold, {row['items']}")


if __name__ == "__main__":
    asyncio.run(main())
