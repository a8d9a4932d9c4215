"""Runs Django operations from eight threads without retries, and prints how many of each failed, as JSON."""
import json
import random
import sys
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

import pymysql

pymysql.version_info = (2, 2, 1, "final", 0)
pymysql.install_as_MySQLdb()

import django
from django.conf import settings

WORKERS, ROUNDS = 8, 15
port, database = sys.argv[1:]
settings.configure(
    INSTALLED_APPS=["__main__"],
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    DATABASES={"default": {
        "ENGINE": "django.db.backends.mysql", "HOST": "127.0.0.1", "PORT": port, "USER": "root", "NAME": database,
        "OPTIONS": {"isolation_level": "serializable", "init_command": "SET innodb_lock_wait_timeout = 30"},
    }},
)
django.setup()

from django.db import OperationalError, connection, models, transaction


class Tag(models.Model):
    name = models.CharField(max_length=20, unique=True)
    uses = models.IntegerField(default=0)


class Post(models.Model):
    tags = models.ManyToManyField(Tag)


with connection.schema_editor() as editor:
    editor.create_model(Tag)
    editor.create_model(Post)
tags = [Tag.objects.create(name=f"old {number}") for number in range(20)]
posts = [Post.objects.create() for _ in range(WORKERS * ROUNDS)]


def get_or_create(worker, turn):
    Tag.objects.get_or_create(name=f"new {turn}")


@transaction.atomic
def increment_and_read(worker, turn):
    Tag.objects.filter(id=tags[0].id).update(uses=models.F("uses") + 1)
    Tag.objects.get(id=tags[0].id)


@transaction.atomic
def select_for_update(worker, turn):
    chosen = random.Random(worker * ROUNDS + turn).sample(tags, 2)
    for tag in Tag.objects.select_for_update().filter(id__in=[each.id for each in chosen]):
        tag.uses += 1
        tag.save()


def add_tags(worker, turn):
    posts[worker * ROUNDS + turn].tags.add(tags[0], tags[1])


def count_errors(operation):
    barrier = Barrier(WORKERS, timeout=120)

    def work(worker):
        errors = 0
        for turn in range(ROUNDS):
            barrier.wait()
            try:
                operation(worker, turn)
            except OperationalError:
                errors += 1
        connection.close()
        return errors

    with ThreadPoolExecutor(WORKERS) as pool:
        return sum(pool.map(work, range(WORKERS)))


errors = {each.__name__: count_errors(each) for each in [get_or_create, increment_and_read, select_for_update, add_tags]}
done = {name: WORKERS * ROUNDS - count for name, count in errors.items()}
assert sum(Tag.objects.values_list("uses", flat=True)) == done["increment_and_read"] + 2 * done["select_for_update"]
assert Post.tags.through.objects.count() == 2 * done["add_tags"]
print(json.dumps(errors))
