"""Applies the same random file operations to a mount and to a local directory.

  operations.py apply MOUNT LOCAL SEED COUNT   fails at the first different result, and ends with an fsync
  operations.py describe DIRECTORY             prints the paths that are not excluded, as JSON
  operations.py prune DIRECTORY                removes the excluded paths, which a successor lacks

No operation follows a symbolic link, so none leaves the two directories.
"""
import ctypes
import errno
import hashlib
import json
import mmap
import os
import random
import stat
import sys

NAMES = [b"a", b"b", b"c", b"A", b"a-wal", b"\xff\xfe", b"\xe9", "é".encode(), b"two\nlines \\*", b"n" * 255]
NAMES += [b"x.tmp", b"\xff.tmp", b"cache", b"build"]
# The mount and the test keep their own state under these names.
RESERVED = {b".walraft", b"marker"}
TARGETS = [b"a", b"../b", b"/missing", b"\xff/c"]
OPEN_FLAGS = [0, os.O_CREAT, os.O_CREAT | os.O_EXCL, os.O_CREAT | os.O_TRUNC, os.O_CREAT | os.O_APPEND]
AT_FDCWD = -100
RENAME_NOREPLACE, RENAME_EXCHANGE = 1, 2
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 1, 2, 16
OPEN_FILES_MAX = 6
SECOND_NS = 10**9
# Explicit times are before 2001, which distinguishes them from the clock's.
EXPLICIT_NS_MAX = 10**9 * SECOND_NS
# Without root, the test needs access to its own files.
FILE_MODE_MIN, DIRECTORY_MODE_MIN = (0, 0) if os.geteuid() == 0 else (0o600, 0o700)
libc = ctypes.CDLL(None, use_errno=True)


def checked(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), "")


def is_excluded(path, is_directory):
    """Implements the patterns *.tmp, /cache and build/."""
    names = path.split(b"/")
    directories = names if is_directory else names[:-1]
    return names[0] == b"cache" or b"build" in directories or any(name.endswith(b".tmp") for name in names)


def walk(root, path=b""):
    """Yields the relative path and the status of everything below a directory, with parents first."""
    for name in sorted(os.listdir(os.path.join(root, path))):
        child = os.path.join(path, name)
        if child not in RESERVED:
            status = os.lstat(os.path.join(root, child))
            yield child, status
            if stat.S_ISDIR(status.st_mode):
                yield from walk(root, child)


def attributes(status):
    """Returns the attributes that must be equal on both sides."""
    time = status.st_mtime_ns if status.st_mtime_ns < EXPLICIT_NS_MAX else "recent"
    sizes = () if stat.S_ISDIR(status.st_mode) else (status.st_size, status.st_nlink)
    return (oct(status.st_mode), time, *sizes)


class Side:
    """One of the two directories, with its open files. Each public method is an operation."""

    def __init__(self, root):
        self.root = root
        self.files = []

    def _at(self, path):
        return os.path.join(self.root, path)

    def open(self, path, flags, mode):
        self.files.append(os.open(self._at(path), os.O_RDWR | os.O_NOFOLLOW | flags, mode))

    def close(self, file):
        os.close(self.files.pop(file))

    def write(self, file, offset, length, seed):
        return os.pwrite(self.files[file], random.Random(seed).randbytes(length) if seed else bytes(length), offset)

    def write_mapped(self, file, offset, seed):
        size = os.fstat(self.files[file]).st_size
        if size > 0:
            with mmap.mmap(self.files[file], size) as mapping:
                # A store updates the time at an unspecified point, so a later write makes it definite.
                mapping[offset % size] = seed % 256
                mapping.flush()
            self.write(file, 0, 1, seed)

    def read(self, file, offset, length):
        return hashlib.sha256(os.pread(self.files[file], length, offset)).hexdigest()

    def truncate(self, file, size):
        os.ftruncate(self.files[file], size)

    def allocate(self, file, mode, offset, length):
        checked(libc.fallocate(self.files[file], mode, ctypes.c_int64(offset), ctypes.c_int64(length)))

    def sync(self, file):
        os.fsync(self.files[file])

    def file_status(self, file):
        return attributes(os.fstat(self.files[file]))

    def file_chmod(self, file, mode):
        os.fchmod(self.files[file], mode)

    def status(self, path):
        return attributes(os.lstat(self._at(path)))

    def list(self, path):
        return sorted(set(os.listdir(self._at(path))) - RESERVED)

    def chmod(self, path, mode):
        current = os.lstat(self._at(path)).st_mode
        if not stat.S_ISLNK(current):
            os.chmod(self._at(path), mode | DIRECTORY_MODE_MIN if stat.S_ISDIR(current) else mode & 0o777)

    def set_time(self, path, time):
        os.utime(self._at(path), ns=(time, time), follow_symlinks=False)

    def mkdir(self, path, mode):
        os.mkdir(self._at(path), mode | DIRECTORY_MODE_MIN)

    def rmdir(self, path):
        os.rmdir(self._at(path))

    def unlink(self, path):
        os.unlink(self._at(path))

    def symlink(self, path, target):
        os.symlink(target, self._at(path))

    def link(self, source, target):
        os.link(self._at(source), self._at(target), follow_symlinks=False)

    def rename(self, source, target, flags):
        checked(libc.renameat2(AT_FDCWD, self._at(source), AT_FDCWD, self._at(target), flags))


def choose(rng, local):
    """Returns the name and the arguments of an operation that suits the local directory's state."""
    present = dict(walk(local.root))
    directories = [b"", *(path for path, status in present.items() if stat.S_ISDIR(status.st_mode))]
    shallow = [path for path in directories if len(path) < 600 and path.count(b"/") < 4]

    def new():
        return os.path.join(rng.choice(shallow), rng.choice([rng.choice(NAMES), b"%d" % rng.randrange(9)]))

    def old():
        return rng.choice(list(present)) if present and rng.random() < 0.9 else new()

    def either():
        return rng.choice([old, new, new])()

    def amount():
        """Returns a size or an offset, often next to a multiple of a power of two."""
        if rng.random() < 0.5:
            return int(2 ** rng.uniform(0, 21))
        return (rng.randint(1, 3) << rng.randint(12, 17)) + rng.randint(-1, 1)

    mode = rng.randrange(0o4000) | FILE_MODE_MIN
    choices = [
        (6, "mkdir", new(), mode),
        (3, "rmdir", old()),
        (6, "unlink", old()),
        (2, "symlink", new(), rng.choice(TARGETS)),
        (5, "link", old(), new()),
        (10, "rename", old(), either(), rng.choice([0, 0, RENAME_NOREPLACE])),
        (4, "rename", old(), old(), RENAME_EXCHANGE),
        (3, "chmod", old(), mode),
        (4, "set_time", old(), rng.randrange(-EXPLICIT_NS_MAX, EXPLICIT_NS_MAX)),
        (3, "status", either()),
        (2, "list", rng.choice(directories)),
    ]
    if len(local.files) < OPEN_FILES_MAX:
        choices.append((20, "open", rng.choice([old, new])(), rng.choice(OPEN_FLAGS), mode & 0o777))
    if local.files:
        file = rng.randrange(len(local.files))
        allocation = rng.choice([0, KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, ZERO_RANGE])
        choices += [
            (8, "close", file),
            (20, "write", file, rng.choice([0, amount()]), amount() % 300_000, rng.randrange(10)),
            (2, "write_mapped", file, amount(), rng.randrange(1000)),
            (5, "read", file, rng.choice([0, amount()]), amount()),
            (6, "truncate", file, rng.choice([0, amount(), amount()])),
            (3, "allocate", file, allocation, amount(), amount()),
            (3, "sync", file),
            (2, "file_status", file),
            (1, "file_chmod", file, mode & 0o777),
        ]
    return rng.choices(choices, [weight for weight, *_ in choices])[0][1:]


def outcome(side, name, arguments):
    try:
        return getattr(side, name)(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def apply(mount_root, local_root, seed, count):
    rng = random.Random(seed)
    mount, local = Side(mount_root), Side(local_root)
    history = []
    # The inode numbers of the local directories in which an excluded name may have changed.
    with_excluded = set()
    for _ in range(int(count)):
        name, *arguments = choose(rng, local)
        for path in arguments:
            if isinstance(path, bytes) and path not in TARGETS and is_excluded(path, True):
                with_excluded.add(os.lstat(os.path.join(local_root, os.path.dirname(path))).st_ino)
        actual = outcome(mount, name, arguments)
        history.append(f"{name} {arguments}: {actual}".replace("n" * 255, "LONG"))
        # A file system may lack the modes that discard data.
        if name == "allocate" and arguments[1] > KEEP_SIZE and actual == errno.errorcode[errno.EOPNOTSUPP]:
            continue
        expected = outcome(local, name, arguments)
        assert actual == expected, "\n".join([*history[-40:], f"The local result is {expected}"])
    # A change to an excluded name also changes its parent's time, which need not be replicated.
    for path, status in walk(local_root):
        if status.st_ino in with_excluded:
            for side in (mount, local):
                side.set_time(path, SECOND_NS)
    os.fsync(os.open(mount_root, os.O_RDONLY))


def describe(root):
    described = {}
    first_paths = {}
    for path, status in walk(root):
        if is_excluded(path, stat.S_ISDIR(status.st_mode)):
            continue
        mode, time, *_ = attributes(status)
        entry = described[repr(path)] = {"mode": mode, "time": str(time), "exactTime": str(status.st_mtime_ns)}
        entry["sameFileAs"] = first_paths.setdefault(status.st_ino, repr(path))
        if stat.S_ISLNK(status.st_mode):
            entry["target"] = repr(os.readlink(os.path.join(root, path)))
        elif stat.S_ISREG(status.st_mode):
            with open(os.path.join(root, path), "rb") as file:
                entry["content"] = f"{status.st_size} bytes, {hashlib.sha256(file.read()).hexdigest()}"
    print(json.dumps(described))


def prune(root):
    for path, status in reversed(list(walk(root))):
        if is_excluded(path, stat.S_ISDIR(status.st_mode)):
            parent = os.path.join(root, os.path.dirname(path))
            time = os.stat(parent).st_mtime_ns
            (os.rmdir if stat.S_ISDIR(status.st_mode) else os.unlink)(os.path.join(root, path))
            os.utime(parent, ns=(time, time))


command, *arguments = sys.argv[1:]
{"apply": apply, "describe": describe, "prune": prune}[command](*map(os.fsencode, arguments))
