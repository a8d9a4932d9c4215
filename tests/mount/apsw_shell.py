"""A minimal sqlite3 shell on APSW's SQLite, with VFSes that change how it writes. Each line is one command."""
import os
import random
import sys

import apsw

SCRAMBLED = bytes(byte ^ 0x5A for byte in range(256))
# With `.stop N`, the process prints "stopped" before its Nth next change or sync, and waits for a line.
calls_left = 0


class Encrypted(apsw.VFSFile):
    """Changes every byte of every file."""

    def xRead(self, length, at):
        return super().xRead(length, at).translate(SCRAMBLED)

    def xWrite(self, data, at):
        super().xWrite(bytes(data).translate(SCRAMBLED), at)


class EncryptedPages(apsw.VFSFile):
    """Changes a WAL's pages after SQLite has computed their checksums. The page size must be 4,096."""

    def xRead(self, length, at):
        data = super().xRead(length, at)
        return data[:-4096] + data[-4096:].translate(SCRAMBLED) if length >= 4096 else data

    def xWrite(self, data, at):
        super().xWrite(bytes(data).translate(SCRAMBLED) if len(data) == 4096 else data, at)


class Shuffled(apsw.VFSFile):
    """Keeps a WAL's writes until its sync, and then makes them in random pieces and order, without the sync."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.writes = []
        self.random = random.Random(1)

    def xRead(self, length, at):
        data = bytearray(super().xRead(length, at).ljust(length, b"\0"))
        for start, written in self.writes:
            low, high = max(at, start), min(at + length, start + len(written))
            if low < high:
                data[low - at:high - at] = written[low - start:high - start]
        return bytes(data)

    def xWrite(self, data, at):
        if at == 0:
            self.writes = []
            return super().xWrite(data, at)
        self.writes.append((at, bytes(data)))

    def xSync(self, flags):
        pieces = []
        for at, length in {(at, len(data)) for at, data in self.writes}:
            data, cut = self.xRead(length, at), self.random.randrange(length)
            pieces += [(at, data[:cut]), (at + cut, data[cut:])]
        self.writes = []
        self.random.shuffle(pieces)
        for at, data in pieces:
            super().xWrite(data, at)


class TwoHandles(apsw.VFSFile):
    """Writes a WAL's pages through another descriptor than their headers. The page size must be 4,096."""

    def __init__(self, base, name, flags):
        super().__init__(base, name, flags)
        self.other = os.open(name if isinstance(name, str) else name.filename(), os.O_WRONLY)

    def xWrite(self, data, at):
        if len(data) == 4096:
            os.pwrite(self.other, data, at)
        else:
            super().xWrite(data, at)


def count_call():
    global calls_left
    calls_left -= 1
    if calls_left == 0:
        print("stopped\nend of output", flush=True)
        sys.stdin.readline()
        sys.stdin.readline()


class Stopping(apsw.VFSFile):
    def xWrite(self, data, at):
        # The other pieces of a journal's record would only repeat the same state.
        if len(data) >= 8:
            count_call()
        super().xWrite(data, at)

    def xSync(self, flags):
        count_call()
        super().xSync(flags)

    def xTruncate(self, size):
        count_call()
        super().xTruncate(size)


class Vfs(apsw.VFS):
    def __init__(self, name, kind, is_only_wal=False):
        super().__init__(name, "unix")
        self.kind, self.is_only_wal = kind, is_only_wal

    def xOpen(self, name, flags):
        is_plain = self.is_only_wal and not flags[0] & apsw.SQLITE_OPEN_WAL
        return (apsw.VFSFile if is_plain else self.kind)("unix", name, flags)

    def xDelete(self, name, syncs_directory):
        count_call()
        super().xDelete(name, syncs_directory)


registered = [
    Vfs("encrypted", Encrypted),
    Vfs("encrypted-pages", EncryptedPages, True),
    Vfs("shuffled", Shuffled, True),
    Vfs("two-handles", TwoHandles, True),
    Vfs("stopping", Stopping),
]
# APSW reports an error that SQLite ignores.
sys.unraisablehook = sys.excepthook = lambda *_: None
db = apsw.Connection(sys.argv[1], apsw.SQLITE_OPEN_READWRITE | apsw.SQLITE_OPEN_CREATE | apsw.SQLITE_OPEN_URI)
for line in iter(sys.stdin.readline, ""):
    if line.startswith(".print "):
        print(line[7:], end="", flush=True)
    elif line.startswith(".stop "):
        calls_left = int(line[6:])
    else:
        try:
            for row in db.execute(line):
                print("|".join(map(str, row)))
        except apsw.Error as error:
            print(f"Error: {error}")
db.close()
