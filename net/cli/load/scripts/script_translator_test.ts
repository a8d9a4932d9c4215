import { deepStrictEqual } from "node:assert/strict";
import { statementsOf } from "../../../../core/sql_text/statements.ts";
import { FileWriter } from "../../engine/file_writer.ts";
import { ScriptTranslator } from "./script_translator.ts";
import { DatabaseSync } from "node:sqlite";
import { quoteText } from "../../../common/value_text.ts";

function sent(script: string): unknown[] {
  using translator = new ScriptTranslator();
  const statements = [...statementsOf(script)].flatMap((statement) => [...translator.translate(statement)]);
  return [...statements, ...translator.finish()].map(({ text: sql, params }) =>
    params === undefined ? sql : [sql, params]
  );
}

Deno.test("ScriptTranslator ignores comments inside a PRAGMA", () => {
  deepStrictEqual(sent("PRAGMA /* a */ page_size = 512"), []);
});

Deno.test("ScriptTranslator skips the shadow tables in .schema output", () => {
  const [table, other] = [
    "CREATE VIRTUAL TABLE [a b] USING fts5(t)",
    "CREATE TABLE IF NOT EXISTS [a b_node] (a)",
  ];
  deepStrictEqual(
    sent(
      `CREATE TABLE sqlite_sequence(name,seq); CREATE TABLE sqlite_stat1(tbl,idx,stat); ${table} /* a b(t) */;
      CREATE TABLE IF NOT EXISTS 'a b_data'(id INTEGER PRIMARY KEY, block BLOB); ${other};`,
    ),
    [`${table} /* a b(t) */`, other],
  );
});

Deno.test("ScriptTranslator keeps a content table that has the name of a shadow table", () => {
  const script = [
    "CREATE VIRTUAL TABLE a USING fts5(t, content=a_content)",
    "CREATE TABLE IF NOT EXISTS a_content (t)",
  ];
  deepStrictEqual(sent(script.join(";")), script);
});

Deno.test("ScriptTranslator drops the sqlite_sequence rowids from .dump --preserve-rowids", () => {
  deepStrictEqual(
    sent("DELETE FROM sqlite_sequence; INSERT INTO sqlite_sequence(rowid,name,seq) VALUES(1,'a',9);"),
    [
      ["DELETE FROM sqlite_sequence WHERE name = ?", ["a"]],
      "INSERT INTO sqlite_sequence(name, seq) VALUES ('a',9)",
    ],
  );
});

Deno.test("FileWriter accepts the output of .schema", () => {
  const directory = Deno.makeTempDirSync();
  try {
    using db = new FileWriter(`${directory}/new.db`);
    db.run({ sql: "CREATE TABLE sqlite_sequence(name,seq)" });
    db.run({ sql: "CREATE TABLE sqlite_stat1(tbl,idx,stat)" });
    db.run({ sql: "CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT)" });
    db.run({ sql: "CREATE TABLE sqlite_sequence(name,seq)" });
    db.run({ sql: "INSERT INTO sqlite_sequence VALUES ('a', 5)" });
    db.run({ sql: 'CREATE TABLE b (a CHECK (a <> ""))' });
    db.finish();
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test("ScriptTranslator loads the rows of a full-text table whose definition mentions options in a comment", () => {
  for (
    const comment of ["content = other", "content=''", "columnsize=0", "USING rtree", "'CREATE VIRTUAL TABLE"]
  ) {
    const create = `CREATE VIRTUAL TABLE a USING fts5(t /* ${comment} */)`;
    using db = new DatabaseSync(":memory:");
    db.exec(`${create}; INSERT INTO a VALUES ('word')`);
    const shadows = db.prepare("SELECT name, sql FROM sqlite_schema WHERE name != 'a'").all().flatMap(
      ({ name, sql }) => {
        const values = db.prepare(`SELECT * FROM ${name}`).columns().map((column) => `quote(${column.name})`);
        const rows = db.prepare(`SELECT concat_ws(',', ${values}) AS row FROM ${name}`).all();
        return [sql, ...rows.map(({ row }) => `INSERT INTO ${name} VALUES(${row})`)];
      },
    );
    const entry = `INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','a','a',0,${
      quoteText(create)
    })`;
    deepStrictEqual(sent(["PRAGMA writable_schema=ON", entry, ...shadows].join(";")), [create, [
      'INSERT INTO "a"(rowid,"t") VALUES (?,?)',
      [1n, "word"],
    ]]);
  }
});
