import { deepStrictEqual, match, rejects } from "node:assert/strict";
import { ENGINE_NAMES } from "../../core/sql/engine.ts";
import { WireNode } from "../dqlite/wire_node.ts";
import { check } from "./compare.ts";
import { ENTRY_NAMES } from "./entries.ts";
import { ScriptNode } from "./script_node.ts";

const ON = "PRAGMA legacy_alter_table = ON;";
const OFF = "PRAGMA legacy_alter_table = OFF;";
const VIEW = "CREATE VIEW w AS SELECT * FROM log;";
const REBUILD = [
  "CREATE TABLE n (id INTEGER PRIMARY KEY, v);",
  "DROP TABLE log;",
  "ALTER TABLE n RENAME TO log;",
];
/** Without the setting, the foreign key of c would follow the renamed table. */
const RENAME_FIRST = [
  "ALTER TABLE p RENAME TO old;",
  "CREATE TABLE p (id INTEGER PRIMARY KEY, v);",
  "INSERT INTO p SELECT * FROM old;",
  "DROP TABLE old;",
];

Deno.test("legacy_alter_table lets scripts and transactions rebuild a table", async () => {
  await using node = new ScriptNode(await WireNode.start());
  await node.create();
  // MySQL commits before each schema change.
  for (const entry of ENTRY_NAMES.filter((name) => name !== "mysql")) {
    const enclose = (...body: string[]): string[] =>
      entry === "libsql" || entry === "dqlite" ? ["BEGIN;", ...body, "COMMIT;"] : body;
    for (
      const script of [
        enclose(VIEW, ON, "SELECT 1;", ...REBUILD, OFF, "DROP VIEW w;"),
        [
          "PRAGMA foreign_keys = OFF;",
          ...enclose(ON, ...RENAME_FIRST),
          "PRAGMA foreign_keys = ON;",
          "DELETE FROM p;",
        ],
      ]
    ) deepStrictEqual([entry, await check(node, entry, script)], [entry, "equal"]);
  }
});

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: legacy_alter_table affects only its own batch or connection`, async () => {
    await using node = new ScriptNode(await WireNode.start({}, engine));
    const { db } = node;
    await node.create();
    await db.batch([VIEW, ON, ...REBUILD]);
    await rejects(db.batch(REBUILD), /error in view w/);
    await rejects(db.batch([ON, OFF, ...REBUILD]), /error in view w/);
    await rejects(db.execute(ON), /same batch, script or transaction/);
    await db.transaction(async (transaction) => {
      for (const sql of [ON, ...REBUILD]) await transaction.execute(sql);
    });
    const client = await node.wire.open("main");
    for (const sql of ["BEGIN", ON, "ROLLBACK", ...REBUILD]) await client.run(sql);
    deepStrictEqual((await client.values("PRAGMA legacy_alter_table")).join(), "1");
    await client.failure("ALTER TABLE missing RENAME TO n");
    await rejects(db.batch(REBUILD), /error in view w/);
    match((await client.failure(["BEGIN;", ...REBUILD, OFF, ...REBUILD].join("")))[1], /error in view w/);
  });
}
