"""Adds a constraint in Alembic's batch mode, which rebuilds the table. Usage: URL MODE"""
import sys

import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations

url, mode = sys.argv[1:]
engine = sa.create_engine(url)
if mode == "off-on-connect":
    sa.event.listen(engine, "connect", lambda raw, _: raw.execute("PRAGMA foreign_keys = OFF"))
with engine.begin() as connection:
    op = Operations(MigrationContext.configure(connection))
    if mode == "off-after-update":
        op.execute("UPDATE owner SET name = '' WHERE name IS NULL")
        op.execute("PRAGMA foreign_keys = OFF")
    with op.batch_alter_table("owner") as batch:
        batch.create_check_constraint("positive", "id > 0")
