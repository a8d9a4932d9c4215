/** The generated scripts allow some rebuilds to fail. These must succeed, or must fail, on every entry point. */
import { equal, match } from "node:assert/strict";
import { WireNode } from "../dqlite/wire_node.ts";
import { ENTRIES, ENTRY_NAMES, type EntryName } from "./entries.ts";
import { ScriptNode } from "./script_node.ts";

const CREATE = "CREATE TABLE rebuilt (id INTEGER PRIMARY KEY, v);";
const COPY = "INSERT INTO rebuilt SELECT * FROM p;";
const REPLACE = ["DROP TABLE p;", "ALTER TABLE rebuilt RENAME TO p;"];
const RECREATE = CREATE.replace("rebuilt", "p");
const THROUGH_COPY = [CREATE, COPY, "DROP TABLE p;", RECREATE, "INSERT INTO p SELECT * FROM rebuilt;"];
const THROUGH_UPDATE = [
  CREATE,
  "INSERT INTO rebuilt (id) VALUES (1), (2);",
  "UPDATE rebuilt SET v = (SELECT v FROM p WHERE p.id = rebuilt.id);",
  ...REPLACE,
].map((sql) => sql.replaceAll("rebuilt", "p_new"));
const RENAME_FIRST = [
  "ALTER TABLE p RENAME TO old;",
  RECREATE,
  "INSERT INTO p SELECT * FROM old;",
  "DROP TABLE old;",
];
const ALL_CHILDREN = /^c\(11:1 12:2\)/;
const REQUESTS: readonly EntryName[] = ["batch", "line"];
/** MySQL commits before each schema change. */
const UNABLE: readonly EntryName[] = ["mysql"];

Deno.test("every entry point keeps the rows that refer to a rebuilt table", async (test) => {
  await using node = new ScriptNode(await WireNode.start());
  await node.create();
  const run = async (entry: EntryName, script: readonly string[]) => {
    const result = await ENTRIES[entry](node, script);
    const error = Array.isArray(result) ? result.find((each) => each.error)?.error : result.error;
    return { error, state: ("state" in result ? result.state : undefined) ?? await node.takeState(true) };
  };
  const atomic = (entry: EntryName, script: readonly string[]) =>
    REQUESTS.includes(entry) ? script : ["BEGIN;", ...script, "COMMIT;"];

  await test.step("a rebuild in a transaction succeeds, unless its copy lacks rows", async () => {
    for (const entry of ENTRY_NAMES.filter((name) => !UNABLE.includes(name))) {
      for (const script of [[CREATE, COPY, ...REPLACE], THROUGH_COPY]) {
        const { error, state } = await run(entry, atomic(entry, script));
        equal(error, undefined, entry);
        match(state, ALL_CHILDREN, entry);
      }
      const filtered = [CREATE, COPY.replace(";", " WHERE id > 1;"), ...REPLACE];
      match((await run(entry, atomic(entry, filtered))).state, ALL_CHILDREN, entry);
    }
  });

  await test.step("any other rebuild keeps its rows or fails", async () => {
    for (const entry of ENTRY_NAMES) {
      for (
        const script of [
          [CREATE, COPY, ...REPLACE],
          [CREATE, COPY, "UPDATE rebuilt SET v = 1;", "DELETE FROM p WHERE id < 0;", ...REPLACE],
          [CREATE, COPY, "SAVEPOINT s;", REPLACE[0]!, "ROLLBACK TO s;", ...REPLACE, "RELEASE s;"],
          [CREATE, COPY, "DROP /* the old */ TABLE p;", REPLACE[1]!],
          THROUGH_UPDATE,
          THROUGH_COPY,
          RENAME_FIRST,
          atomic(entry, RENAME_FIRST),
        ]
      ) {
        match((await run(entry, script)).state, ALL_CHILDREN, `${entry}: ${script}`);
      }
    }
  });

  await test.step("DROP TABLE keeps the children after its connection has moved on from a copy", async () => {
    const script = [CREATE, COPY, "INSERT INTO log (v) VALUES (1);", "DROP TABLE p;"];
    match((await run("mysql", script)).state, ALL_CHILDREN);
    match((await run("dqlite", script)).state, ALL_CHILDREN);
  });
});
