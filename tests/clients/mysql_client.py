"""Exercises PyMySQL and SQLAlchemy. Arguments: host, port and user. The password comes from the environment."""

import datetime
import os
import sys

import pymysql
import sqlalchemy as sa
from sqlalchemy import orm

HOST, PORT, USER = sys.argv[1], int(sys.argv[2]), sys.argv[3]
PASSWORD = os.environ.get("MYSQL_PWD", "")
ATTACK = "x'y\\z\" OR 1=1 -- \0é"


def use_driver() -> None:
    connection = pymysql.connect(host=HOST, port=PORT, user=USER, password=PASSWORD, database="main")
    with connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE city (id INTEGER PRIMARY KEY, name TEXT UNIQUE, founded DATETIME, area REAL, seal BLOB)")
        founded = datetime.datetime(1070, 1, 2, 3, 4, 5)
        cursor.execute("INSERT INTO city (name, founded, area, seal) VALUES (%s, %s, %s, %s)", (ATTACK, founded, 1.5, b"\0\xff'\\"))
        assert (cursor.rowcount, cursor.lastrowid) == (1, 1), (cursor.rowcount, cursor.lastrowid)
        connection.rollback()
        cursor.execute("SELECT count(*) FROM city")
        assert cursor.fetchall() == ((0,),), "a rollback undoes it"
        cursor.executemany("INSERT INTO city (name, founded, area, seal) VALUES (%s, %s, %s, %s)", [(ATTACK, founded, 1.5, b"\0\xff'\\"), ("Oslo", None, 2, None)])
        assert cursor.rowcount == 2
        connection.commit()
        cursor.execute("SELECT * FROM city WHERE name = %s", (ATTACK,))
        assert cursor.fetchall() == ((1, ATTACK, founded, 1.5, b"\0\xff'\\"),)
        try:
            cursor.execute("INSERT INTO city (name) VALUES ('Oslo')")
        except pymysql.err.IntegrityError as error:
            assert error.args[0] == 1062, error.args
        else:
            raise AssertionError("an error was expected")


class Base(orm.DeclarativeBase):
    pass


class Author(Base):
    __tablename__ = "author"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    name: orm.Mapped[str] = orm.mapped_column(sa.String(50), unique=True)
    born: orm.Mapped[datetime.date | None]
    books: orm.Mapped[list["Book"]] = orm.relationship(back_populates="author")


class Book(Base):
    __tablename__ = "book"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    author_id: orm.Mapped[int] = orm.mapped_column(sa.ForeignKey("author.id", ondelete="CASCADE"))
    title: orm.Mapped[str] = orm.mapped_column(sa.String(50), index=True)
    author: orm.Mapped[Author] = orm.relationship(back_populates="books")


def use_orm() -> None:
    url = sa.URL.create("mysql+pymysql", USER, PASSWORD, HOST, PORT, "main")
    engine = sa.create_engine(url)
    Base.metadata.create_all(engine)
    # The second call must be a no-op.
    Base.metadata.create_all(engine)
    with orm.Session(engine) as session:
        session.add(Author(name="Ursula", born=datetime.date(1929, 10, 21), books=[Book(title="The Dispossessed")]))
        session.commit()
        found = session.scalars(sa.select(Book).join(Author).where(Author.name.like("Urs%"))).one()
        assert (found.title, found.author.born) == ("The Dispossessed", datetime.date(1929, 10, 21))
    inspector = sa.inspect(engine)
    assert set(inspector.get_table_names()) >= {"author", "book", "city"}, inspector.get_table_names()
    assert inspector.has_table("book") and not inspector.has_table("nothing")
    assert [column["name"] for column in inspector.get_columns("book")] == ["id", "author_id", "title"]
    assert inspector.get_pk_constraint("book")["constrained_columns"] == ["id"]
    [key] = inspector.get_foreign_keys("book")
    assert (key["referred_table"], key["referred_columns"], key["options"]) == ("author", ["id"], {"ondelete": "CASCADE"}), key
    # As in MySQL, a foreign key also creates an index.
    assert [index["column_names"] for index in inspector.get_indexes("book")] == [["author_id"], ["title"]]
    engine.dispose()


use_driver()
use_orm()
