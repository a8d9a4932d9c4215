import { strictEqual } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { WireNode } from "../dqlite/wire_node.ts";
import { APSW_PYTHON } from "../mount/apsw.ts";
import { PacketClient } from "../mysql/packet_client.ts";
import { ScriptNode } from "../scripts/script_node.ts";
import { deployment } from "../support/module_text.ts";
import { runCommand } from "../support/run_command.ts";

const SCHEMA = [
  "CREATE TABLE doc (id INTEGER PRIMARY KEY AUTOINCREMENT, body TEXT, e F32_BLOB(2), size AS (length(body)))",
  "CREATE INDEX near ON doc (libsql_vector_idx(e)) WHERE size > 0",
  "CREATE INDEX lowercase ON doc (lower(body))",
  "CREATE VIRTUAL TABLE words USING fts5 (body)",
  "CREATE VIRTUAL TABLE places USING rtree (id, x0, x1)",
  "CREATE TRIGGER indexed AFTER INSERT ON doc BEGIN INSERT INTO words VALUES (new.body); END",
  "CREATE VIEW sizes AS SELECT size FROM doc",
  "INSERT INTO doc (body, e) VALUES ('a', vector('[1,2]'))",
  "ALTER TABLE doc ALTER COLUMN body TO body TEXT NOT NULL",
];
const MYSQL_SCHEMA = [
  "USE main",
  `CREATE TABLE item (id INT UNSIGNED AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20) UNIQUE, price DECIMAL(8, 2),
    kind ENUM('a', 'b'), tags SET('x', 'y'), data JSON, born DATE, about TEXT, FULLTEXT (about),
    changed TIMESTAMP DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP)`,
  "INSERT INTO item (name, price, kind, tags, data, born) VALUES ('a', 1.5, 'a', 'x', '[1]', '2020-01-01')",
];

/** Loads a backup or an export, writes to it, and prints the result of a check. */
const USE_FILE = `
import apsw, sys
path = sys.argv[1]
if path.endswith(".sql"):
    script, path = open(path).read(), path + ".db"
    apsw.Connection(path).execute(script).fetchall()
db = apsw.Connection(path)
db.execute("INSERT INTO doc (body, e) VALUES ('b', '[3,4]'); UPDATE item SET price = 2; VACUUM")
for (name,) in db.execute("SELECT name FROM sqlite_schema WHERE type IN ('table', 'view')").fetchall():
    db.execute(f'SELECT * FROM "{name}"').fetchall()
try:
    db.execute("UPDATE doc SET e = '[1]'")
except apsw.SQLError as error:
    print(db.execute("PRAGMA integrity_check").get, "overflow" in str(error), end="")
`;

Deno.test("the newest SQLite can use a backup and an export of a database that has every feature", {
  ignore: APSW_PYTHON === undefined,
}, async () => {
  await using node = new ScriptNode(await WireNode.start());
  const { db } = node;
  await db.migrate([SCHEMA.join(";")]);
  await db.execute("PRAGMA concurrent_transactions = ON");
  await db.execute("INSERT INTO places VALUES (1, 2, 3)", [], { idempotencyKey: "key" });
  await db.execute("CALL modules.deploy(?)", [deployment("m", "one() { return 1; }")]);
  await db.jobs.add("mail", {});
  await db.cache.set("key", 1);
  const mysql = await PacketClient.connect(node.mysqlPort);
  await mysql.logIn("root");
  await mysql.run(...MYSQL_SCHEMA);
  mysql.close();
  for (const [command, file] of [["backup", "a.db"], ["export", "a.sql"]] as const) {
    const path = `${node.directory}/${file}`;
    strictEqual((await runCommand(command, "--url", node.url, "main", path)).code, 0);
    strictEqual(String(execFileSync(APSW_PYTHON!, ["-I", "-c", USE_FILE, path])), "ok True", command);
  }
});
