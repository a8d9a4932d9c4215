import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { local } from "../../client/procedures/mod.ts";
import { generateTypes, isCurrent } from "./types_file.ts";

const SCHEMA = [
  "CREATE TABLE author (id INTEGER PRIMARY KEY, name TEXT, joined DATETIME)",
  "CREATE TABLE post (id INTEGER PRIMARY KEY, author INTEGER, name TEXT)",
  "INSERT INTO author VALUES (7, 'Ada', '2026-01-01')",
];

async function openProject(...more: string[]) {
  const db = local();
  await db.batch([...SCHEMA, ...more]);
  const directory = await Deno.makeTempDir();
  const warnings: string[] = [];
  const shorten = (message: string): string => message.replaceAll(`${directory}/`, "");
  const save = (name: string, text: string): string => {
    Deno.writeTextFileSync(`${directory}/${name}`, text);
    return `${directory}/${name}`;
  };
  const generate = (queries: string, overrides = ""): Promise<string> => {
    warnings.length = 0;
    const files = { queries: save("q.sql", queries), overrides: save("o.sql", overrides) };
    const { signal } = new AbortController();
    return generateTypes(
      db,
      { integers: "number", ...files },
      signal,
      (note) => warnings.push(shorten(note)),
    );
  };
  return {
    db,
    warnings,
    generate,
    load: async (queries: string) => await import(pathToFileURL(save("db.ts", await generate(queries))).href),
    errorsOf: async (queries: string, overrides?: string): Promise<string[]> =>
      shorten(await generate(queries, overrides).then(() => "", ({ message }) => message)).split("\n").slice(
        1,
      ),
    [Symbol.dispose](): void {
      db.close();
      Deno.removeSync(directory, { recursive: true });
    },
  };
}

function fieldsOf(text: string, name: string): string {
  return new RegExp(`interface ${name} \\{(.*?)\\}`, "s").exec(text)![1]!.trim().replace(/\s+/g, " ");
}

Deno.test("functions generated from sqlc's syntax write and read the right rows", async () => {
  using project = await openProject();
  const { db } = project;
  const { AddPost, Posts, Object: rename } = await project.load(`
    -- name: AddPost :one
    INSERT INTO post (name, author) VALUES (?2, ?1) RETURNING id;
    -- name: Object :one
    WITH new AS (SELECT sqlc.narg(name) AS name) UPDATE post SET name = (SELECT name FROM new) WHERE id = ? RETURNING name;
    -- name: Posts :many
    SELECT sqlc.embed(post), sqlc.embed(a) FROM post JOIN author a ON a.id = post.author
    WHERE post.id IN (sqlc.slice(ids)) AND a.id BETWEEN ? AND ?;`);
  assert.deepEqual(await db.first(AddPost({ author: 7, name: "Notes" })), { id: 1 });
  assert.deepEqual((await db.query(rename({ id: 1, name: null }))).rows, [{ name: null }]);
  assert.deepEqual((await db.query(Posts({ ids: [1, 2], id: 6, id_2: 8 }))).rows, [
    {
      "post.id": 1,
      "post.author": 7,
      "post.name": null,
      "a.id": 7,
      "a.name": "Ada",
      "a.joined": "2026-01-01",
    },
  ]);
  assert.deepEqual([Posts({ ids: [], id: 1, id_2: 1 }).isWrite, project.warnings], [undefined, []]);
});

Deno.test("one run reports every error, in order", async () => {
  using project = await openProject();
  const queries = [
    "SELECT 1; SELECT 2;",
    "-- name: delete\nSELECT nothing_here FROM post;",
    "-- name: a\nSELECT sqlc.argh(x), sqlc.arg();",
    "-- name: b\n-- @column x: string\n-- @param y: Date\nSELECT 1;",
    "-- name: b\nSELECT 2;",
  ];
  const errors = await project.errorsOf(queries.join("\n"), "-- @column post.title: string\npost.id: string");
  assert.deepEqual(errors.map((line) => line.split(": ")[0]), [
    ...["1:1", "2:1"].map((place) => `o.sql:${place}`),
    ...["1:1", "1:11", "2:1", "3:8", "5:8", "5:22", "7:1", "8:1", "11:1"].map((place) => `q.sql:${place}`),
  ]);
});

Deno.test("duplicate column names and JSONB columns get a warning", async () => {
  using project = await openProject("ALTER TABLE author ADD settings JSONB");
  const text = await project.generate("-- name: posts\nSELECT post.*, author.id FROM post, author");
  assert.match(fieldsOf(text, "Author"), /settings: string \| number \| null;/);
  assert.equal(project.warnings.length, 2);
  assert.match(project.warnings[0]!, /^author\.settings is declared JSONB/);
  assert.match(project.warnings[1]!, /^q\.sql:2:1: posts has duplicate column names \(id\)/);
});

Deno.test("the overrides file replaces a column's type in tables, results and parameters", async () => {
  using project = await openProject("ALTER TABLE author ADD settings JSONB");
  const text = await project.generate(
    `-- name: find
    SELECT settings AS s, joined FROM post LEFT JOIN author ON author.id = post.author WHERE post.name = ?;
    -- name: add
    -- @column name: "Ada"
    INSERT INTO author (joined, settings) VALUES (?, ?) RETURNING joined, name;`,
    `-- Dates are stored as text.
    -- @column Author.joined: string
    -- @column author.name: SqlValue
    -- @column author.settings: Uint8Array | null
    -- @column post.name: "a|b" | "null"`,
  );
  assert.deepEqual(
    ["Author", "FindRow", "FindParams", "AddParams", "AddRow"].map((name) => fieldsOf(text, name)),
    [
      "id: number; name: SqlValue; joined: string; settings: Uint8Array | null;",
      "s: Uint8Array | null; joined: string | null;",
      'name: "a|b" | "null";',
      "joined: string; settings: Uint8Array | Float32Array | null;",
      'joined: string; name: "Ada";',
    ],
  );
  assert.deepEqual(project.warnings, []);
});

Deno.test("an override between two queries applies to the query that it belongs to", async () => {
  using project = await openProject();
  const override = "-- @column name: string";
  const cases = [
    [`;\n\n${override}\n`, "name", "B", 0],
    [`;\n\n${override}\n-- A comment.\n`, "name", "B", 0],
    [`;\n${override}\n\n`, "name", "A", 0],
    [`; ${override}\n`, "name", "A", 0],
    [`;\n${override}\n`, "id", "A", 0],
    [`;\n${override}\n`, "name", "A", 1],
    [`;\n\n${override}\n`, "id", "A", 1],
  ] as const;
  for (const [between, column, owner, warnings] of cases) {
    const text = await project.generate(
      `-- name: a\nSELECT name FROM post${between}-- name: b\nSELECT ${column} FROM post`,
    );
    const changed = ["A", "B"].filter((name) => fieldsOf(text, `${name}Row`) === "name: string;");
    assert.deepEqual([changed, project.warnings.length], [[owner], warnings], between);
  }
  const first = await project.generate(`-- @param unused\n${override}\n-- name: a\nSELECT name FROM post`);
  assert.deepEqual([fieldsOf(first, "ARow"), project.warnings.length], ["name: string;", 1]);
});

Deno.test("Kysely's tables accept vectors, and have the columns that a search needs", async () => {
  using project = await openProject(
    "CREATE TABLE doc (embedding F32_BLOB(3), other FLOAT32(3) NOT NULL, photo BLOB, rank REAL)",
    "CREATE VIRTUAL TABLE search USING fts5(body)",
  );
  const { signal } = new AbortController();
  const text = await generateTypes(project.db, { integers: "number", kysely: true }, signal, () => {});
  const tableOf = (name: string) =>
    new RegExp(`  ${name}: \\{(.*?)\\}`, "s").exec(text)![1]!.trim().split(/\n */);
  assert.deepEqual(tableOf("doc"), [
    "embedding: kysely.ColumnType<Uint8Array | null, Uint8Array | null | Float32Array, Uint8Array | null | Float32Array>;",
    "other: kysely.ColumnType<Uint8Array, Uint8Array | Float32Array, Uint8Array | Float32Array>;",
    "photo: Uint8Array | null;",
    "rank: number | null;",
  ]);
  assert.deepEqual(tableOf("search"), [
    "body: SqlValue;",
    "rowid: kysely.Generated<number>;",
    "rank: kysely.GeneratedAlways<number>;",
  ]);
  assert.equal(fieldsOf(text, "Search"), "body: SqlValue;");
});

Deno.test("a file is current whatever its header says, but not if its types differ", async () => {
  const path = await Deno.makeTempFile();
  await Deno.writeTextFile(path, "// Row types for shop, generated by `walraft types shop`.\r\ntype A = 1;");
  const header = "// Row types generated by `walraft types`. Do not edit this file.\n";
  assert.deepEqual(
    [await isCurrent(path, `${header}type A = 1;`), await isCurrent(path, `${header}type A = 2;`)],
    [true, false],
  );
  await Deno.remove(path);
});
