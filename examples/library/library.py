"""A library's stock, in a database that is embedded in this program."""

import argparse
import sys
from pathlib import Path

import fauna
from fauna import database

TABLES = (
    """CREATE TABLE IF NOT EXISTS book (
        id INT PRIMARY KEY, title VARCHAR(200) NOT NULL, on_shelf INT NOT NULL CHECK (on_shelf >= 0))""",
    """CREATE TABLE IF NOT EXISTS loan (
        book_id INT, reader VARCHAR(50) COLLATE utf8mb4_bin, due DATE NOT NULL,
        PRIMARY KEY (book_id, reader), FOREIGN KEY (book_id) REFERENCES book (id))""",
)
BOOKS = [(1, "Dream of the Red Chamber", 2), (2, "Frankenstein", 1), (3, "The Tale of Genji", 3)]
# The constraints decide what is allowed; the program only words their errors.
REFUSALS = {1062: "This reader already has that book.", 1452: "There is no such book.", 4025: "No copy is on the shelf."}


def stock(db):
    books = db.query("""
        SELECT id, title, on_shelf, GROUP_CONCAT(reader ORDER BY reader SEPARATOR ', ') AS readers
        FROM book LEFT JOIN loan ON book_id = id GROUP BY id, title, on_shelf ORDER BY id""")
    for book in books:
        print(f"{book.id}  {book.title:<26} {book.on_shelf} on the shelf" + (f", lent to {book.readers}" if book.readers else ""))


def lend(db, book, reader):
    if not reader.strip():
        sys.exit("The reader needs a name.")
    with db.transaction() as tx:  # both changes or neither
        tx.execute("INSERT INTO loan VALUES (%s, %s, CURDATE() + INTERVAL 3 WEEK)", (book, reader))
        tx.execute("UPDATE book SET on_shelf = on_shelf - 1 WHERE id = %s", (book,))
    stock(db)


def take_back(db, book, reader):
    with db.transaction() as tx:
        if not tx.execute("DELETE FROM loan WHERE book_id = %s AND reader = %s", (book, reader)):
            sys.exit("This reader does not have that book.")
        tx.execute("UPDATE book SET on_shelf = on_shelf + 1 WHERE id = %s", (book,))
    stock(db)


def history(db, book):
    """Print the versions of a row. The database keeps them without being asked."""
    for version in db.history("book", book):
        print(f"{version.row_start:%Y-%m-%d %H:%M:%S}  {version.op:<6}  {version.on_shelf or 0} on the shelf")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.set_defaults(run=stock)
    commands = parser.add_subparsers()
    for name, run in (("lend", lend), ("return", take_back), ("history", history)):
        command = commands.add_parser(name)
        command.set_defaults(run=run)
        command.add_argument("book", type=int)
        if run is not history:
            command.add_argument("reader")
    arguments = vars(parser.parse_args())

    with database.connect(path=Path(__file__).parent / "data", database="library") as db:
        for table in TABLES:
            db.execute(table)
        if not db.query("SELECT COUNT(*) FROM book").scalar():
            db.execute_many("INSERT INTO book VALUES (%s, %s, %s)", BOOKS)
        try:
            arguments.pop("run")(db, **arguments)
        except fauna.Error as problem:
            sys.exit(REFUSALS.get(problem.errno, problem.message))


if __name__ == "__main__":
    try:
        main()
    except fauna.errors.StartError as problem:  # such as another command that has the directory open
        sys.exit(str(problem))
