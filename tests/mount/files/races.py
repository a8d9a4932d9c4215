"""Uses the same names from several processes. Every result must be one that a local file system can give.

  races.py DIRECTORY SEED COUNT
"""
import errno
import hashlib
import os
import random
import sys
import traceback

PROCESSES = 4
DIGEST_BYTES = 32
# The errors that another process can cause by creating, removing or replacing a name.
RACE_ERRORS = {errno.ENOENT, errno.EEXIST, errno.ENOTEMPTY}


def own(name):
    return f"{name}.{os.getpid()}"


def replace_file(rng):
    content = rng.randbytes(rng.choice([1, 100, 40_000]))
    with open(own("config"), "wb") as file:
        file.write(hashlib.sha256(content).digest() + content)
    os.rename(own("config"), "config")


def replace_link(rng):
    os.symlink(rng.choice(["config", "./config"]), own("link"))
    os.rename(own("link"), "link")


def use_replaced(rng):
    """These names always exist, so no call may fail."""
    for _ in range(4):
        with open(rng.choice(["config", "link"]), "rb") as file:
            data = file.read()
        assert data[:DIGEST_BYTES] == hashlib.sha256(data[DIGEST_BYTES:]).digest(), "A replaced file is incomplete"
        assert os.readlink("link").endswith("config")
    os.chmod("config", rng.choice([0o600, 0o644]))
    os.utime("config")
    os.stat("link")


def append(_):
    with open("appended", "ab", buffering=0) as file:
        file.write(b"x")


def use_transient(rng):
    def name():
        return f"{rng.choice(['.', 'directory'])}/job{rng.randrange(2)}"

    calls = [
        lambda: open(name(), "w").close(),
        lambda: os.unlink(name()),
        lambda: os.rename(name(), name()),
        lambda: os.link(name(), name()),
        lambda: os.chmod(name(), 0o600),
        lambda: os.utime(name()),
        lambda: os.truncate(name(), rng.randrange(9)),
        lambda: os.mkdir("directory"),
        lambda: os.rmdir("directory"),
        lambda: os.listdir("directory"),
    ]
    for call in rng.choices(calls, k=12):
        try:
            call()
        except OSError as error:
            if error.errno not in RACE_ERRORS:
                raise


def change_deleted(_):
    """Holds open the window between a lookup and its use, in which the disk could reuse the file's number."""
    open(own("old"), "w").close()
    handle = os.open(own("old"), os.O_PATH)
    os.unlink(own("old"))
    open(own("new"), "w").close()
    os.chmod(f"/proc/self/fd/{handle}", 0o600)
    os.utime(f"/proc/self/fd/{handle}")
    os.close(handle)
    os.fsync(top)
    os.unlink(own("new"))


def work(rng, count):
    for index in range(count):
        append(rng)
        rng.choice([replace_file, replace_link, use_replaced, use_transient])(rng)
        if index % 50 == 0:
            change_deleted(rng)


directory, seed, count = sys.argv[1:]
os.mkdir(directory)
os.chdir(directory)
top = os.open(".", os.O_RDONLY)
replace_file(random.Random(seed))
replace_link(random.Random(seed))
for number in range(PROCESSES):
    if os.fork() == 0:
        try:
            work(random.Random(f"{seed}-{number}"), int(count))
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)
assert all([os.wait()[1] == 0 for _ in range(PROCESSES)]), "A process failed"
assert os.stat("appended").st_size == PROCESSES * int(count), "An append is missing"
os.fsync(top)
