import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { runCommand } from "../../../../tests/support/run_command.ts";
import { SqliteNode } from "../../../../tests/support/sqlite_node.ts";
import { connect } from "../../../client/mod.ts";
import { sqlLiteral } from "../../../common/value_text.ts";

const SCHEMA = `
CREATE VIRTUAL TABLE box USING rtree(id, low, high); INSERT INTO box VALUES (4, 1, 2);
CREATE VIRTUAL TABLE "my docs" USING fts5(body); INSERT INTO "my docs"(rowid, body) VALUES (7, 'big world');
CREATE TABLE "my docs_custom"(a); INSERT INTO "my docs_custom" VALUES (1);
CREATE TABLE "my docs_parent"(a); INSERT INTO "my docs_parent" VALUES (1);
CREATE TABLE box_data(a); INSERT INTO box_data VALUES (1);
INSERT INTO "my docs"("my docs", rank) VALUES ('rank', 'bm25(5.0)');
CREATE TABLE text(id INTEGER PRIMARY KEY, body); INSERT INTO text VALUES (9, 'hello');
CREATE VIRTUAL TABLE search USING fts5(body, content=text, content_rowid=id);
INSERT INTO search(search) VALUES ('rebuild');`;

/** A dump with the layout of `iterdump()`: tables by name, each followed by its rows. */
function dump(writesSchema: boolean): string {
  using db = new DatabaseSync(":memory:");
  db.exec(SCHEMA);
  // SQLite cannot load this table from the older format either.
  if (writesSchema) db.exec("CREATE VIRTUAL TABLE words USING fts5vocab('my docs', row)");
  const lines = ["BEGIN TRANSACTION", ...writesSchema ? ["PRAGMA writable_schema=ON"] : []];
  for (
    const table of db.prepare("SELECT name, sql FROM sqlite_schema WHERE type = 'table' ORDER BY name").all()
  ) {
    const [name, sql] = [String(table.name), String(table.sql)];
    const entry = `'table','${name}','${name}',0,${sqlLiteral(sql)}`;
    const isEntry = writesSchema && sql.startsWith("CREATE VIRTUAL");
    lines.push(isEntry ? `INSERT INTO sqlite_master(type,name,tbl_name,rootpage,sql)VALUES(${entry})` : sql);
    const select = db.prepare(`SELECT * FROM "${name}"`);
    select.setReadBigInts(true);
    for (const row of select.all()) {
      lines.push(`INSERT INTO "${name}" VALUES(${Object.values(row).map(sqlLiteral)})`);
    }
  }
  return [...lines, ...writesSchema ? ["PRAGMA writable_schema=OFF"] : [], "COMMIT;"].join(";\n");
}

Deno.test("load reads virtual tables from the dumps of old and new Python versions", async () => {
  await using node = new SqliteNode();
  const file = await Deno.makeTempFile({ suffix: ".sql" });
  try {
    for (const writesSchema of [false, true]) {
      await Deno.writeTextFile(file, dump(writesSchema));
      await connect(node.url).database(`existing-${writesSchema}`).execute("CREATE TABLE other (a)");
      for (const name of [`new-${writesSchema}`, `existing-${writesSchema}`]) {
        const { code, err } = await runCommand("load", "--url", node.url, name, file);
        assert.equal(code, 0, err);
        const found = node.rows(
          name,
          `SELECT (SELECT group_concat(id) FROM box WHERE low < 1.5) AS box,
            (SELECT group_concat(rowid) FROM "my docs"('world')) AS docs,
            (SELECT group_concat(rowid) FROM search('hello')) AS search,
            (SELECT v FROM "my docs_config" WHERE k = 'rank') AS rank,
            (SELECT count(*) FROM "my docs_custom", "my docs_parent", box_data) AS custom`,
        );
        assert.deepEqual(found, [{ box: "4", docs: "7", search: "9", rank: "bm25(5.0)", custom: 1 }], name);
      }
    }
  } finally {
    await Deno.remove(file);
  }
});
