/** Generates query functions with the real program, type-checks their use, and runs them. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { PERMISSIONS } from "../../net/cli/self_command.ts";
import { sharedCluster } from "../cluster/shared_cluster.ts";
import { manualSection } from "../support/manual_section.ts";
import { runCommand } from "../support/run_command.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const PAGE = manualSection("typescript.md", "Typed queries");
const blocks = (language: string) =>
  [...PAGE.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, "gms"))].map(([, text]) => text).join(
    "\n",
  );

const SCHEMA = `
CREATE TABLE user (id INTEGER PRIMARY KEY, name TEXT NOT NULL, short TEXT AS (substr(name, 1, 1)));
CREATE TABLE task (
  id INTEGER PRIMARY KEY, project INTEGER NOT NULL, title TEXT, owner INTEGER, done INTEGER NOT NULL DEFAULT 0, details TEXT
);
ALTER TABLE task ALTER COLUMN title TO title TEXT NOT NULL;
CREATE INDEX by_title ON task (lower(title));
CREATE VIRTUAL TABLE search USING fts5(body);
CREATE TABLE picture (id INTEGER PRIMARY KEY, embedding F32_BLOB(2));
CREATE INDEX nearest ON picture (libsql_vector_idx(embedding));`;

const ODD = "`${Deno.exit(7)}\\n\\ */ é \u2028 :x";
const QUERIES = `${blocks("sql")}
-- name: rename :exec
UPDATE task SET title = :title WHERE id = :id AND title REGEXP '.';
-- name: titles
SELECT lower(title) AS title FROM task ORDER BY 1;
-- name: similar
SELECT picture.id FROM vector_top_k('nearest', :to, 3) AS found JOIN picture ON picture.id = found.id;
-- name: odd
SELECT '${ODD}' AS "${ODD}", :1 AS one -- \`
`;

const PROGRAM = `
import { connect } from "walraft";
import type { Insertable } from "kysely";
import { type DB, odd, rename, similar, taskColors, titles } from "./db.ts";
const db = connect(Deno.args[0]!, { database: "shop" });
${blocks("ts")}
const { results } = await db.batch([rename({ id: 1, title: "Done" }), openTasks({ projects: [1] }), taskColors({ size: "small" })]);
console.log(results[1].rows[0]!.title.trim());
console.log(await db.transaction((tx) => tx.first(openTasks({ projects: [] }))));
console.log((await db.query(similar({ to: Float32Array.of(1, 2) }))).rows.map(({ id }) => id.toFixed()));
console.log((await db.first(odd({ 1: 1 })))![${JSON.stringify(ODD)}].trim());
(await db.first(titles()))!.title.trim();
for await (const [task] of db.live(openTasks({ projects: [1] }))) {
  console.log(task!.id.toFixed());
  break;
}

export function mistakes(row: typeof rows[0]): Insertable<DB["user"]> {
  // @ts-expect-error a column that was not selected
  row.project;
  // @ts-expect-error the same in a batch
  results[1].rows[0]!.project;
  // @ts-expect-error NULL from an outer join
  row.owner.trim();
  // @ts-expect-error a mistyped parameter
  rename({ id: "abc", title: "" });
  // @ts-expect-error a missing parameter
  rename({ id: 1 });
  // @ts-expect-error NULL in a NOT NULL column
  rename({ id: 1, title: null });
  // @ts-expect-error a Date
  rename({ id: 1, title: new Date() });
  return { name: "needs no ID" };
}`;

Deno.test("generated queries have checked types and work, with or without a server", async () => {
  await using cluster = await sharedCluster(1);
  const { url } = cluster.nodes[0]!;
  using cleanup = new DisposableStack();
  const cwd = cleanup.adopt(Deno.makeTempDirSync(), (path) => Deno.removeSync(path, { recursive: true }));
  const save = (name: string, text: string) => Deno.writeTextFileSync(`${cwd}/${name}`, text);
  const deno = async (...words: string[]) => {
    const args = ["run", "--quiet", "--config", `${ROOT}deno.json`, ...PERMISSIONS, ...words];
    const { stdout, stderr } = await new Deno.Command(Deno.execPath(), { args, cwd, env: { NO_COLOR: "1" } })
      .output();
    return new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
  };
  const types = (...more: string[]) =>
    runCommand(
      "types",
      "--url",
      url,
      "shop",
      "--kysely",
      `--queries=${cwd}/queries.sql`,
      `--output=${cwd}/db.ts`,
      ...more,
    );
  Deno.mkdirSync(`${cwd}/migrations`);
  save("migrations/1.sql", SCHEMA);
  save("queries.sql", `\uFEFF${QUERIES.replaceAll("\n", "\r\n")}`);
  save("program.ts", PROGRAM);
  assert.equal(
    await deno(`${ROOT}main.ts`, ...blocks("sh").trim().split(" ").slice(1), "--kysely"),
    "wrote db.ts\n",
  );

  await runCommand("migrate", "--url", url, `${cwd}/migrations`, "--database", "shop");
  save("queries.sql", QUERIES);
  assert.deepEqual(await types("--check"), { code: 0, out: `${cwd}/db.ts is up to date\n`, err: "" });
  assert.equal(
    await deno("--check", "program.ts", url),
    `Write the manual undefined\nDone\nundefined\n[]\n${ODD}\n1\n`,
  );

  const before = Deno.readTextFileSync(`${cwd}/db.ts`);
  assert.equal((await types("--check")).code, 0);
  save("queries.sql", "-- name: a\nSELECT 1;");
  assert.match((await types("--check")).err, /db.ts is out of date/);
  assert.match((await types(`--output=${cwd}/program.ts`)).err, /walraft did not generate it/);
  save(
    "queries.sql",
    "-- name: a\nSELECT titel FROM task;\n-- name: b\nSELECT * FROM tusk;\n-- name: a\nSELECT 1",
  );
  const { code, err } = await types();
  assert.match(
    err,
    /sql:2:8: no such column: titel\n.*sql:4:15: no such table: tusk\n.*sql:6:1: .* already has/,
  );
  assert.deepEqual([code, Deno.readTextFileSync(`${cwd}/db.ts`)], [1, before]);
});
