"""Continues the Python program of docs/libsql.md."""
import datetime
import signal

import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations


def raises(expected, work, *args):
    try:
        work(*args)
    except expected:
        return
    raise AssertionError(f"{work} did not raise {expected}")


def balances():
    return [balance for (balance,) in db.execute("SELECT balance FROM account ORDER BY name")]


LARGE = 1767225600123456789
VALUES = (LARGE, b"\0\xff", "a\u2028b\x85c", None, 0.1)
assert db.execute("SELECT ?, ?, ?, ?, ?", VALUES).fetchall() == [VALUES]
db.executescript("PRAGMA journal_mode=WAL; PRAGMA page_size=4096; CREATE TABLE note (body); INSERT INTO note VALUES (1);")
assert db.execute("SELECT body FROM note").fetchall() == [(1,)]
raises(turso_serverless.OperationalError, db.executescript, "DELETE FROM missing")
retry(transfer, transfer_id, "ann", "bob", 30)
raises(turso_serverless.IntegrityError, transfer, "overdraft", "ann", "bob", 500)
db.execute("CREATE TRIGGER abort BEFORE INSERT ON transfer WHEN NEW.id = 'aborted' BEGIN SELECT RAISE(ROLLBACK, 'no'); END")
raises(turso_serverless.IntegrityError, transfer, "aborted", "ann", "bob", 1)
db.execute("DROP TRIGGER abort")
assert balances() == [70, 30]

metadata = sa.MetaData()
owner = sa.Table(
    "owner",
    metadata,
    sa.Column("id", sa.BigInteger, primary_key=True),
    sa.Column("photo", sa.LargeBinary),
    sa.Column("born", sa.DateTime),
)
pet = sa.Table("pet", metadata, sa.Column("owner", sa.ForeignKey("owner.id", ondelete="CASCADE")))
metadata.create_all(engine)
ROW = (LARGE, b"\0\xff", datetime.datetime(2026, 1, 2, 3, 4, 5))


def execute(*statements):
    with engine.begin() as connection:
        for statement in statements:
            connection.execute(statement)


execute(owner.insert().values(ROW), pet.insert().values(owner=LARGE))
raises(sa.exc.IntegrityError, execute, owner.insert().values(ROW))

# Batch mode rebuilds the table, which must not delete the rows that refer to it.
with engine.begin() as connection:
    with Operations(MigrationContext.configure(connection)).batch_alter_table("owner") as batch:
        batch.add_column(sa.Column("name", sa.String(20)))
        batch.create_check_constraint("positive", "id > 0")
raises(sa.exc.IntegrityError, execute, owner.insert().values(id=-1))

# Tables in SQLite's dialect are usable through the MySQL port.
over_mysql = sa.create_engine(os.environ["MYSQL_URL"], connect_args={"ssl_ca": os.environ["SSL_CERT_FILE"]})
for each in (engine, over_mysql):
    with each.connect() as connection:
        assert connection.execute(sa.select(owner).join(pet)).all() == [ROW], each

db.execute("BEGIN IMMEDIATE")
db.execute("UPDATE account SET balance = 0")
os.kill(int(os.environ["LEADER_PID"]), signal.SIGKILL)
raises(turso_serverless.OperationalError, db.execute, "UPDATE account SET balance = 1")
retry(transfer, "after the kill", "ann", "bob", 5)
assert balances() == [65, 35]
# The pool replaces its connection to the old leader.
execute(pet.delete())
