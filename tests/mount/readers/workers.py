"""
The application and the readers of readers_test.ts. Arguments: write|read|final DIRECTORY LOG SEED UID DRIVER.
Each appends lines of JSON to the log. Every transaction adds a random token, so no two states are alike.
"""
import hashlib
import json
import os
import random
import shutil
import signal
import sqlite3
import sys
import tempfile
import time

import apsw

role, directory, log_path, seed, uid, driver = sys.argv[1:]
NAMES = ["wal", "delete"]
ROWS = 1200
ERRORS = (sqlite3.Error, apsw.Error)
rng = random.Random(seed)
log = os.open(log_path, os.O_WRONLY | os.O_APPEND)
if int(uid) != os.getuid():
    os.setgid(int(uid))
    os.setuid(int(uid))


def note(kind, name, **fields):
    line = {"kind": kind, "name": name, "directory": directory, "noted": time.time(), **fields}
    os.write(log, json.dumps(line).encode() + b"\n")


def connect(path, mode):
    uri = f"file:{path}?mode={mode}"
    if driver == "system":
        return sqlite3.connect(uri, uri=True, isolation_level=None, timeout=0.2)
    db = apsw.Connection(uri, apsw.SQLITE_OPEN_READWRITE | apsw.SQLITE_OPEN_CREATE | apsw.SQLITE_OPEN_URI)
    db.set_busy_timeout(200)
    return db


def run(db, sql, *values):
    return db.execute(sql, values).fetchall()


def state_of(db, pause=0):
    [(count, token)] = run(db, "SELECT max(rowid), token FROM history")
    time.sleep(pause)
    digest = hashlib.md5(token.encode())
    for row in run(db, "SELECT rowid, count, substr(data, 1, 8), substr(data, -8) FROM item"):
        digest.update(repr(row).encode())
    return {"count": count, "token": token, "digest": digest.hexdigest()}


def commit(name, db):
    run(db, "BEGIN IMMEDIATE")
    if not run(db, "SELECT * FROM sqlite_schema"):
        run(db, "CREATE TABLE history (token)")
        run(db, f"CREATE TABLE item AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {ROWS}) "
            "SELECT 0 AS count, randomblob(3000) AS data FROM n")
    run(db, "INSERT INTO history VALUES (?)", os.urandom(8).hex())
    step = 1 if rng.random() < 0.1 else rng.randint(100, 600)
    run(db, "UPDATE item SET count = count + 1, data = randomblob(3000) WHERE rowid % ? = 0", step)
    state = state_of(db)
    note("tried", name, **state)
    run(db, "COMMIT")
    note("acknowledged", name, time=time.time(), **state)


def write():
    databases = {name: connect(f"{directory}/{name}.db", "rwc") for name in NAMES}
    for name, db in databases.items():
        run(db, "PRAGMA busy_timeout = 60000")
        run(db, f"PRAGMA journal_mode = {name}")
        run(db, "PRAGMA cache_size = 100")
    for name, db in databases.items():
        commit(name, db)
    print("committed", flush=True)
    while True:
        commit(*rng.choice(list(databases.items())))
        time.sleep(rng.random() * 0.3)


def back_up(db, path):
    if rng.random() < 0.5:
        return run(db, f"VACUUM INTO '{path}'")
    target = connect(path, "rwc")
    try:
        # Python would retry a busy database forever.
        run(db, "BEGIN")
        run(db, "SELECT * FROM sqlite_schema")
        if driver == "system":
            db.backup(target, pages=200)
        else:
            with target.backup("main", db, "main") as backup:
                while not backup.step(200):
                    pass
        run(db, "COMMIT")
    finally:
        target.close()


def read_once(name, db, opened, scratch):
    started = time.time()
    if rng.random() < 0.8:
        run(db, "BEGIN")
        state = state_of(db, rng.choice([0, 0, 0, 0.7]))
        run(db, "COMMIT")
        return note("read", name, time=started, opened=opened, **state)
    back_up(db, f"{scratch}/copy.db")
    try:
        copy = connect(f"{scratch}/copy.db", "rw")
        state = state_of(copy) if run(copy, "PRAGMA integrity_check") == [("ok",)] else {}
        copy.close()
    except ERRORS:
        state = {}
    note("backup", name, time=started, opened=opened, **state)


def read():
    stopping = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    connections = []
    while not stopping:
        time.sleep(rng.random() * 0.2)
        name, db, scratch = rng.choice(NAMES), None, tempfile.mkdtemp()
        try:
            if len(connections) < 4 and rng.random() < 0.4:
                opened = time.time()
                connections.append((name, connect(f"{directory}/{name}.db", rng.choice(["ro", "rw"])), opened))
            elif connections:
                # The oldest connection stays idle for longest.
                [(name, db, opened)] = rng.choices(connections, weights=[0.1, 1, 1, 1][:len(connections)])
                read_once(name, db, opened, scratch)
        except ERRORS as error:
            note("error", name, message=str(error))
            # A connection that has failed may stay open, and be used again.
            if db is not None and (db.in_transaction or rng.random() < 0.7):
                connections.remove((name, db, opened))
                close(db)
        shutil.rmtree(scratch)
        if connections and rng.random() < 0.15:
            close(connections.pop()[1])
    for _, db, _ in connections:
        close(db)


def close(db):
    try:
        db.close()
    except ERRORS:
        pass


def final():
    for name in NAMES:
        db = connect(f"{directory}/{name}.db", "ro")
        tokens = [token for (token,) in run(db, "SELECT token FROM history")]
        note("final", name, tokens=tokens, message=run(db, "PRAGMA integrity_check")[0][0], **state_of(db))


# APSW reports an error that SQLite ignores.
sys.unraisablehook = lambda *_: None
{"write": write, "read": read, "final": final}[role]()
