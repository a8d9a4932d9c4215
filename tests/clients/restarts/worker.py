"""Runs operations on one libsql connection. See `openWorker` in clients.ts."""

import contextlib
import json
import sys
import time

import libsql

connection = libsql.connect(sys.argv[1], isolation_level=None)


def run(statements: list[str]) -> None:
    if len(statements) == 1:
        connection.execute(statements[0])
        return
    connection.execute("BEGIN")
    for statement in statements:
        connection.execute(statement)
        time.sleep(0.05)
    connection.execute("COMMIT")


for line in sys.stdin:
    try:
        run(json.loads(line))
        print("null", flush=True)
    except Exception as error:
        # The proxy can also send the first ROLLBACK to the node that is being killed.
        for _ in range(2):
            with contextlib.suppress(Exception):
                connection.rollback()
                break
            time.sleep(0.1)
        print(json.dumps(str(error)), flush=True)
