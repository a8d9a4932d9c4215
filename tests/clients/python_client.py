"""Exercises libsql-client and libsql. Argument: the http or ws URL of a database that does not exist yet."""

import asyncio
import sys

import libsql
import libsql_client


async def use(url: str) -> None:
    async with libsql_client.create_client(url) as client:
        await client.batch([
            "CREATE TABLE author (id INTEGER PRIMARY KEY, name TEXT)",
            ("INSERT INTO author (name) VALUES (?)", ["Ursula"]),
        ])
        inserted = await client.execute("INSERT INTO author (name) VALUES (:name)", {"name": "Stanisław"})
        assert (inserted.last_insert_rowid, inserted.rows_affected) == (2, 1)
        # The client supports transactions only over a WebSocket.
        if url.startswith("ws"):
            with client.transaction() as transaction:
                await transaction.execute("DELETE FROM author")
                await transaction.rollback()
            with client.transaction() as transaction:
                await transaction.execute("UPDATE author SET name = name || '!'")
                await transaction.commit()
        mark = "!" if url.startswith("ws") else ""
        selected = await client.execute("SELECT name, 1.5, x'00ff' FROM author ORDER BY id")
        expected = [(f"{name}{mark}", 1.5, b"\x00\xff") for name in ("Ursula", "Stanisław")]
        assert [tuple(row) for row in selected.rows] == expected, selected.rows
        try:
            await client.execute("SELEC")
        except libsql_client.LibsqlError as error:
            assert error.code == "SQL_PARSE_ERROR", error.code
        else:
            raise AssertionError("an error was expected")


def use_library(url: str) -> None:
    connection = libsql.connect(database=url, auth_token="")
    connection.execute("CREATE TABLE book (id INTEGER PRIMARY KEY, title TEXT)")
    connection.execute("INSERT INTO book (title) VALUES (?)", ("Solaris",))
    connection.commit()
    connection.execute("DELETE FROM book")
    connection.rollback()
    assert connection.execute("SELECT * FROM book").fetchall() == [(1, "Solaris")]
    connection.execute("ALTER TABLE book ALTER COLUMN title TO title TEXT NOT NULL")
    assert connection.execute("SELECT * FROM pragma_table_info('book')").fetchall()[1][3] == 1

    def cached() -> str:
        other = libsql.connect(database=url, auth_token="")
        return other.execute("SELECT call('cache.get', ?)", ('{"key":"k"}',)).fetchone()[0]

    # Outside a transaction, a call commits even if its result is never fetched.
    store = "SELECT call('cache.set', json_object('key', 'k', 'value', ?))"
    connection.execute(store, ("first",))
    assert "first" in cached()
    for end, expected in ((connection.rollback, "first"), (connection.commit, "second")):
        # The package opens a transaction before an UPDATE.
        connection.execute("UPDATE book SET title = title")
        connection.execute(store, ("second",))
        end()
        assert expected in cached()


asyncio.run(use(sys.argv[1]))
# The libsql package supports only HTTP.
if sys.argv[1].startswith("http"):
    use_library(sys.argv[1])
