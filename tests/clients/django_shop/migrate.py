"""Migrates Django's built-in applications and a sample shop. Arguments: host, port and user."""

import io
import sys

import django
import pymysql
from django.conf import settings
from django.core.management import call_command
from django.db import connection

HOST, PORT, USER = sys.argv[1:4]
# Keep generated files out of the repository.
sys.dont_write_bytecode = True

# Django expects the name and version of mysqlclient.
pymysql.version_info = (2, 2, 7, "final", 0)
pymysql.install_as_MySQLdb()

CONTRIBUTED = ("admin", "auth", "contenttypes", "messages", "redirects", "sessions", "sites")
settings.configure(
    INSTALLED_APPS=[f"django.contrib.{name}" for name in CONTRIBUTED] + ["shop"],
    DATABASES={"default": {"ENGINE": "django.db.backends.mysql", "NAME": "django", "HOST": HOST, "PORT": PORT, "USER": USER}},
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    SECRET_KEY="-",
    SITE_ID=1,
)
django.setup()


def rows(sql: str) -> tuple[tuple[object, ...], ...]:
    with connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchall()


def migrate(*to: str) -> None:
    call_command("migrate", *to, stdout=io.StringIO())


migrate("shop", "0001")
with connection.cursor() as cursor:
    cursor.execute("INSERT INTO shop_author (name) VALUES ('Ann')")
    cursor.execute("INSERT INTO shop_book (title, author_id, price) VALUES ('t', 1, 1.5)")
for _ in range(2):
    migrate()
    found = rows("SELECT b.id, title, full_name, price, state FROM books b JOIN shop_author a ON a.id = author_id")
    assert [(*map(str, row),) for row in found] == [("1", "t", "Ann", "1.500", "new")], found
    migrate("shop", "0001")
    found = rows("SELECT b.id, title, name, price FROM shop_book b JOIN shop_author a ON a.id = author_id")
    assert [(*map(str, row),) for row in found] == [("1", "t", "Ann", "1.50")], found
migrate()
# This command fails if a model change has no migration.
call_command("makemigrations", "--check", stdout=io.StringIO())
for name in ("shop", "admin", "redirects", "sessions"):
    migrate(name, "zero")
assert not rows("SHOW TABLES LIKE 'shop%'")
print("all migrations are undone")
