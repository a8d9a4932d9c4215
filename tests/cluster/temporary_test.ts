/** Tests temporary objects through a follower, with the statements that migration tools generate. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { statementsOf } from "../../core/sql_text/statements.ts";
import { type NodeProcess, ProcessCluster, STABLE_LEADER } from "./process_cluster.ts";
import { runCommand } from "../support/run_command.ts";

const TOKEN = "temporary-objects-test-admin-token";
const POST = "post (id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, title TEXT)";
const DOCTRINE = `CREATE TEMPORARY TABLE __temp__post AS SELECT id, title FROM post;
  DROP TABLE post; CREATE TABLE ${POST};
  INSERT INTO post (id, title) SELECT id, title FROM __temp__post;
  DROP TABLE __temp__post; CREATE INDEX by_title ON post (title);`;
const RAILS = `BEGIN; CREATE TEMPORARY TABLE a${POST}; CREATE INDEX "tby_title" ON "apost" ("title");
  INSERT INTO "apost" SELECT * FROM "post"; DROP TABLE "post"; CREATE TABLE ${POST};
  INSERT INTO "post" SELECT * FROM "apost"; DROP TABLE "apost"; COMMIT;`;
/** This script loses rows if its temporary table disappears early, or if its PRAGMA is ignored. */
const HIDING = `BEGIN; CREATE TEMP TABLE reply (a); COMMIT; PRAGMA foreign_keys = OFF;
  ${DOCTRINE} PRAGMA foreign_keys = ON; BEGIN; DELETE FROM reply; COMMIT;`;
const BROKEN = DOCTRINE.replace("title TEXT", "other TEXT");

Deno.test("temporary objects work through a follower", async (test) => {
  await using cluster = await ProcessCluster.start(2, [
    "--exit-with-parent",
    "--token",
    TOKEN,
    STABLE_LEADER,
  ]);
  const node = (await cluster.followers())[0]!;
  await test.step("in scripts", () => testScripts(node));
  await test.step("without schema permission", () => testPermissions(node));
});

async function hrana(node: NodeProcess, request: object, token = TOKEN): Promise<void> {
  const requests = [request, { type: "close" }];
  const { body } = await node.request(
    "POST",
    "/v2/pipeline",
    { requests },
    { authorization: `Bearer ${token}` },
  );
  if (body.results[0].type === "error") throw new Error(body.results[0].error.message);
}

const sequence = (node: NodeProcess, sql: string, token?: string) =>
  hrana(node, { type: "sequence", sql }, token);
const stepsOf = (sql: string) => Array.from(statementsOf(sql), ({ text }) => ({ stmt: { sql: text } }));

async function testScripts(node: NodeProcess): Promise<void> {
  await sequence(
    node,
    `CREATE TABLE ${POST}; INSERT INTO post VALUES (1, '');
    CREATE TABLE reply (post REFERENCES post ON DELETE CASCADE); INSERT INTO reply VALUES (1)`,
  );
  const file = `${node.dataDirectory}.sql`;
  const command = async (sql: string, ...words: string[]): Promise<void> => {
    await Deno.writeTextFile(file, sql);
    const { code, err } = await runCommand(...words, "--url", node.url, "--token", TOKEN);
    if (code !== 0) throw new Error(err);
  };
  let title = "";
  for (
    const run of [
      (sql: string) => sequence(node, sql),
      (sql: string) => hrana(node, { type: "batch", batch: { steps: stepsOf(sql) } }),
      (sql: string) => command(sql, "shell", "-c", sql),
      (sql: string) => command(sql, "load", "main", file, "--batch-statements", "2"),
    ]
  ) {
    await rejects(run(BROKEN), /no column named title/);
    for (const sql of [`PRAGMA foreign_keys = OFF; ${DOCTRINE} ${RAILS} PRAGMA foreign_keys = ON;`, HIDING]) {
      await run(`${sql} UPDATE post SET title = title || 'x';`);
      deepStrictEqual((await node.query("SELECT title FROM post, reply")).body.rows, [[title += "x"]]);
    }
  }
  await command(HIDING, "migrate", file, "--database", "main");
  await command(`CREATE TABLE ${POST}; ${HIDING}`, "load", "fresh", file);
  deepStrictEqual((await node.query("SELECT title FROM post, reply")).body.rows, [[title]]);
  await rejects(sequence(node, "CREATE TEMP TABLE t (a)"), /between BEGIN and COMMIT/);
}

async function testPermissions(node: NodeProcess): Promise<void> {
  const { token } =
    (await node.request("POST", "/v1/tokens", { grants: [{ database: "main", right: "write" }] })).body;
  const create = "CREATE TEMP TABLE post (a)";
  const allowed = [
    create,
    "CREATE INDEX i ON post (a)",
    "DROP INDEX i",
    'ALTER TABLE"POST" RENAME TO b',
    "DROP TABLE b",
  ];
  await sequence(node, allowed.join(";"), token);
  const batch = (...texts: string[]) =>
    node.request(
      "POST",
      "/v1/databases/main/batch",
      { statements: texts.map((sql) => ({ sql })) },
      { authorization: `Bearer ${token}` },
    );
  strictEqual((await batch(...allowed)).status, 200);
  for (
    const sql of [
      "DROP TABLE main.post",
      "DROP TABLE reply",
      "CREATE INDEX post ON reply (post)",
      "CREATE TABLE temp (a)",
      "CREATE TEMP TRIGGER x AFTER INSERT ON reply BEGIN SELECT 1; END",
      "CREATE TRIGGER temp.x AFTER INSERT ON reply BEGIN SELECT 1; END",
      "CREATE TRIGGER x AFTER INSERT ON post BEGIN SELECT 1; END",
    ]
  ) strictEqual((await batch(create, sql)).status, 403, sql);
  for (
    const sql of [
      "DROP TABLE post",
      "CREATE INDEX i ON post (id)",
      "ALTER TABLE post ALTER COLUMN title TO title INT",
    ]
  ) {
    await rejects(
      sequence(node, `BEGIN; SAVEPOINT s; ${create}; ROLLBACK TO s; ${sql}`, token),
      /no such table|non-TEMP/,
    );
  }
}
