"""Runs a script of the value tests; see script.ts. The mode names the driver's module."""
import importlib
import struct
import sys
from urllib.parse import urlparse

path, url, mode = sys.argv[1:]
driver = importlib.import_module(mode)
place = urlparse(url)
if mode == "pymysql":
    db = driver.connect(host=place.hostname, port=place.port, user="root", database=place.path[1:], autocommit=True)
elif mode == "dqlitedbapi":
    db = driver.connect(place.netloc, database=place.path[1:])
else:
    db = driver.connect(url, isolation_level=None)

DECODERS = {
    "null": lambda _: None,
    "integer": int,
    "real": lambda bits: struct.unpack(">d", bytes.fromhex(bits))[0],
    "text": lambda content: bytes.fromhex(content).decode(),
    "blob": bytes.fromhex,
    "boolean": lambda content: content == "true",
}
ENCODERS = {
    type(None): lambda _: "null:",
    int: lambda value: f"integer:{value}",
    float: lambda value: f"real:{struct.pack('>d', value).hex()}",
    str: lambda value: f"text:{value.encode().hex()}",
    bytes: lambda value: f"blob:{value.hex()}",
}


def run(action, sql, *values):
    if action in ("commit", "rollback"):
        getattr(db, action)()
        return "ok"
    cursor = db.cursor()
    args = tuple(DECODERS[kind](content) for kind, content in (value.split(":") for value in values))
    cursor.execute(sql.replace("?", "%s") if mode == "pymysql" else sql, args)
    if action != "query":
        return "ok"
    [(value,)] = cursor.fetchall()
    return ENCODERS[type(value)](value)


with open(path) as script:
    for line in script.read().split("\n"):
        try:
            print(run(*line.split("\t")))
        except Exception as error:
            print("error:", str(error).replace("\n", " "))
db.close()
