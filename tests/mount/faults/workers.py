"""Runs SQLite connections in forked processes, because a fork is much faster than starting Python.

Each line of standard input is a request, and each line of standard output is its response. See workers.ts.
"""
import ctypes
import json
import os
import signal
import sqlite3
import subprocess
import sys
import tempfile

try:
    import apsw
except ImportError:
    apsw = None

SqlError = apsw.Error if apsw else sqlite3.Error

PR_SET_PTRACER = 0x59616D61
prctl = ctypes.CDLL(None).prctl


def connect(uri):
    if apsw:
        return apsw.Connection(uri, apsw.SQLITE_OPEN_READWRITE | apsw.SQLITE_OPEN_CREATE | apsw.SQLITE_OPEN_URI)
    return sqlite3.connect(uri, isolation_level=None, uri=True, timeout=0)


def copy(source, target):
    if not apsw:
        return source.backup(target)
    with target.backup("main", source, "main") as backup:
        backup.step()


class Connection:
    def __init__(self):
        self.db = None

    def run(self, step):
        command, _, argument = step.partition(" ")
        if command == ".open":
            self.db = connect(argument)
        elif command == ".close":
            self.db.close()
        elif command == ".restore":
            source = connect(argument)
            copy(source, self.db)
            source.close()
        elif command == ".kill":
            os.kill(os.getpid(), signal.SIGKILL)
        else:
            return [list(row) for sql in step.split("; ") for row in self.db.execute(sql)]
        return []

    def attempt(self, step):
        try:
            return {"rows": self.run(step)}
        except (SqlError, AttributeError, MemoryError) as error:
            try:
                self.db.execute("ROLLBACK")
            except (SqlError, AttributeError):
                pass
            return {"error": str(error)}


class Worker:
    def __init__(self):
        requests, to_child = os.pipe()
        from_child, results = os.pipe()
        self.pid = os.fork()
        if self.pid == 0:
            try:
                os.dup2(requests, 0)
                os.dup2(results, 1)
                os.closerange(3, 256)
                # Yama would otherwise let only an ancestor trace this process.
                prctl(PR_SET_PTRACER, ctypes.c_ulong(os.getppid()), 0, 0, 0)
                connection = Connection()
                os.write(1, b"ready\n")
                for line in open(0):
                    for step in json.loads(line):
                        print(json.dumps(connection.attempt(step)), flush=True)
            finally:
                os._exit(0)
        os.close(requests)
        os.close(results)
        self.requests = open(to_child, "w")
        self.results = open(from_child)
        self.results.readline()

    def run(self, steps):
        """Returns fewer results than steps if the process dies."""
        print(json.dumps(steps), file=self.requests, flush=True)
        return [json.loads(line) for _, line in zip(steps, self.results)]

    def trace(self, steps, options):
        with tempfile.NamedTemporaryFile("r") as log:
            command = ["strace", "-p", str(self.pid), "-s", "0", "-o", log.name, *options]
            with subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as strace:
                if not any("attached" in line for line in strace.stderr):
                    sys.exit("strace cannot attach to a process; allow ptrace")
                results = self.run(steps)
                if len(results) == len(steps):
                    strace.terminate()
                strace.stderr.read()
            return results, log.read()

    def end(self):
        self.requests.close()
        self.results.close()
        os.waitpid(self.pid, 0)


workers = {}
for line in sys.stdin:
    request = json.loads(line)
    name, steps, options = request["name"], request["steps"], request.get("strace")
    if name not in workers:
        workers[name] = Worker()
    results, trace = workers[name].trace(steps, options) if options else (workers[name].run(steps), "")
    if len(results) < len(steps) or steps[-1:] == [".close"]:
        workers.pop(name).end()
    print(json.dumps({"results": results, "trace": trace}), flush=True)
