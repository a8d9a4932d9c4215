"""An application whose state is spread over a directory, and the check that nothing acknowledged is missing from it.

  application.py prepare DIRECTORY
  application.py work DIRECTORY EVENTS WORKER SEED
  application.py verify DIRECTORY EVENTS
  application.py verify-rows DIRECTORY DATABASE_FILE

A worker runs until an operation fails. It appends each acknowledged operation to EVENTS, which is outside the mount.
"""
import hashlib
import itertools
import json
import os
import random
import sqlite3
import subprocess
import sys
import time
from pathlib import Path

GIT_SETTINGS = ["user.name=test", "user.email=test@example.invalid", "gc.auto=0", "maintenance.auto=false"]
# No --replicate names these databases.
LEDGERS = {"ledger": ("nested/deep/ledger.db", "wal"), "budget": ("nested/budget.sqlite", "delete")}
COUNTERS = ["first", "nested/second"]
DIGEST_LENGTH = 64


def digest(data):
    return hashlib.sha256(data).hexdigest()


def git(*arguments):
    settings = [word for setting in GIT_SETTINGS for word in ("-c", setting)]
    environment = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}
    command = ["git", *settings, "-C", "repository", *arguments]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env=environment).stdout


def connect(path):
    return sqlite3.connect(path, isolation_level=None, timeout=120)


def prepare():
    for directory in ("nested/deep", "uploads", "repository"):
        os.makedirs(directory)
    for name in COUNTERS:
        Path(name).write_text("0" * 12)
    Path("state").write_text(digest(b""))
    Path("secret.key").write_text("secret")
    os.chmod("secret.key", 0o600)
    os.symlink("../secret.key", "nested/link")
    git("-c", "init.defaultBranch=main", "init", "-q")
    git("commit", "-qm", "first", "--allow-empty")
    connect("app.db").executescript("PRAGMA journal_mode = wal; CREATE TABLE uploads (path PRIMARY KEY, digest)").close()
    for path, journal_mode in LEDGERS.values():
        connect(path).executescript(f"""
            PRAGMA journal_mode = {journal_mode};
            CREATE TABLE entries (id INTEGER PRIMARY KEY, amount, note);
            CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance);
            WITH n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 49) INSERT INTO accounts SELECT i, 0 FROM n;
        """).close()


def uploads(log, rng):
    """Writes files without syncing them, so only the commit of the row makes a file durable."""
    db = connect("app.db")
    paths = []
    while True:
        if len(paths) > 2 and rng.random() < 0.25:
            path = paths.pop(rng.randrange(len(paths)))
            log("deleting", path)
            db.execute("DELETE FROM uploads WHERE path = ?", (path,))
            log("deleted", path)
            os.remove(path)
            continue
        path = f"uploads/{rng.randrange(16)}/{rng.randbytes(8).hex()}"
        data = rng.randbytes(int(2 ** rng.uniform(6, 21)))
        os.makedirs(os.path.dirname(path), exist_ok=True)
        # The mount excludes *.tmp.
        written = path + rng.choice(["", ".part", ".tmp"])
        Path(written).write_bytes(data)
        os.rename(written, path)
        db.execute("INSERT INTO uploads VALUES (?, ?)", (path, digest(data)))
        log("uploads", path)
        paths.append(path)


def commits(log, rng):
    while True:
        for _ in range(3):
            Path(f"repository/file{rng.randrange(30)}").write_bytes(rng.randbytes(rng.randrange(1, 60_000)))
        git("add", "-A")
        git("commit", "-qm", "change")
        # Git does not sync a commit by default.
        directory = os.open("repository", os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)
        log("commits", git("rev-parse", "HEAD").strip())
        if rng.random() < 0.15:
            git("gc", "-q", "--prune=now")


def budget(log, rng):
    ledger(log, rng, "budget")


def ledger(log, rng, name="ledger"):
    """Uses memory-mapped reads and frequent checkpoints."""
    db = connect(LEDGERS[name][0])
    db.execute(f"PRAGMA synchronous = {rng.choice(['off', 'normal', 'full'])}")
    db.executescript("PRAGMA mmap_size = 100000000; PRAGMA wal_autocheckpoint = 40")
    while True:
        amount = rng.randrange(100)
        db.execute("BEGIN IMMEDIATE")
        db.execute("UPDATE accounts SET balance = balance - ? WHERE id = ?", (amount, rng.randrange(50)))
        entry = db.execute("INSERT INTO entries VALUES (NULL, ?, ?)", (amount, rng.randbytes(rng.randrange(3000))))
        db.execute("COMMIT")
        log(name, entry.lastrowid)
        if rng.random() < 0.03:
            db.execute("PRAGMA wal_checkpoint(truncate)")


def counters(log, rng):
    """Never syncs. At every instant, the first counter equals the second, or is ahead by one."""
    files = [os.open(name, os.O_RDWR) for name in COUNTERS]
    for number in itertools.count(int(os.pread(files[1], 12, 0)) + 1):
        for file in files:
            os.pwrite(file, b"%012d" % number, 0)
        log("counters", number)
        time.sleep(0.005)


def replacements(log, rng):
    """Never syncs. At every instant, the file starts with the digest of its other bytes."""
    while True:
        data = rng.randbytes(int(2 ** rng.uniform(6, 21)))
        written = rng.choice(["state.part", "state.tmp"])
        Path(written).write_bytes(digest(data).encode() + data)
        os.rename(written, "state")
        log("replacements", len(data))
        time.sleep(0.05)


def work(events, worker, seed):
    output = os.open(events, os.O_WRONLY | os.O_APPEND)
    run = {each.__name__: each for each in (uploads, commits, ledger, budget, counters, replacements)}[worker]
    run(lambda *event: os.write(output, json.dumps(event).encode() + b"\n"), random.Random(seed))


def verify_rows(database):
    """Returns the paths of the uploads."""
    rows = dict(connect(database).execute("SELECT path, digest FROM uploads"))
    for path, expected in rows.items():
        assert os.path.exists(path), f"A row refers to the missing file {path}"
        assert digest(Path(path).read_bytes()) == expected, f"{path} has the wrong content"
    return set(rows)


def verify(events):
    logged = [json.loads(line) for line in Path(events).read_text().splitlines()]

    def values(kind):
        return {value for each, value in logged if each == kind}

    paths = verify_rows("app.db")
    assert values("uploads") - values("deleting") <= paths, "An acknowledged upload is missing"
    assert not values("deleted") & paths, "A deleted upload is back"

    # Lock files are excluded, so a returning machine has its own stale ones, as after a power loss.
    for lock in Path("repository/.git").rglob("*.lock"):
        lock.unlink()
    # Git leaves this file if it is killed while it packs its references, and then refuses to pack them again.
    Path("repository/.git/packed-refs.new").unlink(missing_ok=True)
    git("fsck", "--full", "--strict", "--no-dangling")
    assert values("commits") <= set(git("rev-list", "HEAD").split()), "An acknowledged Git commit is missing"

    for name, (path, _) in LEDGERS.items():
        db = connect(path)
        assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        total = db.execute("SELECT (SELECT total(amount) FROM entries) + (SELECT total(balance) FROM accounts)")
        assert total.fetchall() == [(0,)], f"The {name} has part of a transaction"
        assert values(name) <= {id for id, in db.execute("SELECT id FROM entries")}, f"A {name} entry is missing"

    first, second = (int(Path(name).read_text()) for name in COUNTERS)
    assert first - second in (0, 1), f"The counters {first} and {second} are from different instants"
    state = Path("state").read_bytes()
    assert state[:DIGEST_LENGTH] == digest(state[DIGEST_LENGTH:]).encode(), "The replaced file is incomplete"
    assert Path("nested/link").read_text() == "secret" and os.stat("secret.key").st_mode & 0o777 == 0o600
    print(", ".join(f"{len(values(kind))} {kind}" for kind in ("uploads", "deleted", "commits", *LEDGERS)))


command, directory, *arguments = sys.argv[1:]
os.chdir(directory)
{"prepare": prepare, "work": work, "verify": verify, "verify-rows": verify_rows}[command](*arguments)
