import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { WireNode } from "../dqlite/wire_node.ts";
import { runCommand } from "../support/run_command.ts";
import { ScriptNode } from "./script_node.ts";

Deno.test("load warns about each table and view that needs an unknown function or has a reserved name", async () => {
  await using node = new ScriptNode(await WireNode.start());
  const path = `${node.directory}/a.db`;
  const file = new DatabaseSync(path);
  file.function("regexp", { deterministic: true }, (_pattern, _text) => 1);
  file.exec(`CREATE TABLE checked (a CHECK (a REGEXP 'x')); CREATE TABLE filled (a DEFAULT (uuid()));
    CREATE TABLE watched (a, b); CREATE TRIGGER g AFTER UPDATE OF b ON watched BEGIN SELECT notify(); END;
    CREATE TABLE plain (a CHECK (length(a) > 1) COLLATE NOCASE); CREATE VIEW fine AS SELECT * FROM plain;
    CREATE VIEW matched AS SELECT a REGEXP 'x' FROM plain; CREATE TABLE walraft_notes (a);
    CREATE TABLE added (x, y); CREATE TRIGGER h AFTER INSERT ON added BEGIN UPDATE added SET y = slugify(x); END;
    CREATE TABLE removed (a); CREATE TRIGGER i AFTER DELETE ON removed BEGIN SELECT notify(); END;
    CREATE TABLE logged (a); CREATE TRIGGER j AFTER INSERT ON logged BEGIN INSERT INTO added VALUES (1, 2); END;
    CREATE TABLE copied (a); CREATE TRIGGER k AFTER INSERT ON copied BEGIN INSERT INTO plain VALUES (10); END`);
  file.close();
  const { code, err } = await runCommand("load", "--url", node.url, "main", path);
  strictEqual(code, 0);
  const failing = ["checked", "filled", "watched", "matched", "added", "removed", "logged"];
  deepStrictEqual(err.match(/\w+(?= will fail)/g), failing, err);
  deepStrictEqual((await node.db.query("SELECT * FROM copied UNION SELECT * FROM plain")).rows, []);
  deepStrictEqual(err.match(/\w+(?= is reserved)/g), ["walraft_notes"], err);
  // A connection that has used REGEXP cannot reload this schema, but the database must stay writable.
  await rejects(node.db.batch(["SELECT 'a' REGEXP 'a'", "ALTER TABLE plain ADD b"]), /unsafe use/);
  await node.db.execute("INSERT INTO plain (a) VALUES ('ab')").catch(() => {});
  await node.db.execute("DROP TABLE checked");
});

Deno.test("load warns about a table whose name a full-text index reserves", async () => {
  await using node = new ScriptNode(await WireNode.start());
  const path = `${node.directory}/a.db`;
  const file = new DatabaseSync(path);
  file.exec(
    `CREATE TABLE Post_Content (body); CREATE VIRTUAL TABLE post USING fts5 (body, content = post_content);
    CREATE TABLE tag_content (body); CREATE VIRTUAL TABLE tag USING fts5 (body, content = '');
    CREATE TABLE source (body); CREATE VIRTUAL TABLE external USING fts5 (body, content = source);
    CREATE VIRTUAL TABLE ordinary USING fts5 (body)`,
  );
  file.close();
  const { err } = await runCommand("load", "--url", node.url, "main", path);
  deepStrictEqual(err.match(/\w+(?= is read-only)/g)?.sort(), ["Post_Content", "tag_content"], err);
  await rejects(node.db.execute("INSERT INTO post_content VALUES ('a')"), /may not be modified/);
});

Deno.test("a dump keeps the header fields, and SQLite can load it although the database had jobs", async () => {
  await using node = new ScriptNode(await WireNode.start());
  await node.db.batch(["CREATE TABLE t (a)", "PRAGMA user_version = 7", "PRAGMA application_id = -8"]);
  await node.db.jobs.add("mail", {});
  const path = `${node.directory}/a.sql`;
  await runCommand("export", "--url", node.url, "main", path);
  await runCommand("load", "--url", node.url, "copy", path);
  using file = new DatabaseSync(":memory:");
  file.exec(Deno.readTextFileSync(path));
  const sql = "SELECT * FROM pragma_user_version, pragma_application_id";
  for (const row of [file.prepare(sql).get(), await node.client.database("copy").first(sql)]) {
    deepStrictEqual({ ...row }, { user_version: 7, application_id: -8 });
  }
});
