import { match } from "node:assert/strict";
import { SqlDatabase } from "../../tests/support/sql_database.ts";
import type { NodeError } from "../base/errors.ts";
import { isCheck, problemOf, RebuildChecks, SELECT_DEFINITIONS } from "./rebuild_checks.ts";

const POSTS = [
  "CREATE TABLE post (id TEXT PRIMARY KEY, body TEXT)",
  "INSERT INTO post (rowid, id, body) VALUES (1, 'z', 'apple'), (2, 'b', 'banana'), (4, 'c', 'cherry')",
];
const REBUILD = "INSERT INTO search (search) VALUES ('rebuild')";
const index = (options: string, fill = REBUILD): string[] => [
  ...POSTS,
  `CREATE VIRTUAL TABLE search USING fts5 (body, ${options})`,
  fill,
];
const EXTERNAL = index("content = 'post'");
const FIRST_TWO = "INSERT INTO search (rowid, body) SELECT rowid, body FROM post WHERE rowid < 3";
const VIEW = "CREATE VIEW shown AS SELECT rowid AS n, body FROM post";
const copy = (insert: string, columns = "id TEXT PRIMARY KEY, body TEXT"): string[] => [
  `CREATE TABLE n (${columns})`,
  `INSERT INTO n ${insert}`,
  "DROP TABLE post",
  "ALTER TABLE n RENAME TO post",
];
const RENUMBER = copy("SELECT id, body FROM post");
const SWAP = copy("(rowid, id, body) SELECT iif(rowid < 3, 3 - rowid, 4), * FROM post");
const KEEP = copy("(rowid, id, body) SELECT rowid, id, body FROM post");
const feed = (key: string, name = "t"): string =>
  `CREATE TRIGGER ${name} AFTER INSERT ON post BEGIN INSERT INTO search (rowid, body) VALUES (new.${key}, new.body); END`;
const KEYED = [
  "CREATE TABLE post (id INTEGER PRIMARY KEY, body)",
  "CREATE VIRTUAL TABLE search USING fts5 (body)",
  feed("id"),
  "INSERT INTO post VALUES (5, 'apple')",
];
const NEW_KEY = "number INTEGER PRIMARY KEY, body";
const BOTS = ["CREATE TABLE bot (id INTEGER PRIMARY KEY)", "CREATE TABLE message (bot REFERENCES bot)"];
const RENAME = ["ALTER TABLE bot RENAME TO old", BOTS[0]!, "INSERT INTO bot SELECT * FROM old"];
const DROP = "DROP TABLE old";
const [PASSES, RENUMBERED, DANGLING] = [
  /^$/,
  /^a table rebuild.*other rows/,
  /^a table rebuild.*message referring to old/,
];

const CASES: Record<string, readonly [applied: string[], migration: string[], RegExp, later?: string[]]> = {
  "a gap closes": [EXTERNAL, RENUMBER, RENUMBERED],
  "rowids are copied": [EXTERNAL, KEEP, PASSES],
  "rows change places": [EXTERNAL, SWAP, RENUMBERED],
  "an indexed row is omitted": [
    EXTERNAL,
    copy("(rowid, id, body) SELECT rowid, * FROM post LIMIT 2"),
    RENUMBERED,
  ],
  "only the text changes": [
    EXTERNAL,
    copy("(rowid, id, body) SELECT rowid, id, upper(body) FROM post"),
    PASSES,
  ],
  "only unindexed rows move": [index("content = post", FIRST_TWO), RENUMBER, PASSES],
  "the index has no sizes": [index("content = post, columnsize = 0"), RENUMBER, RENUMBERED],
  "the index is rebuilt afterward": [EXTERNAL, [...RENUMBER, REBUILD], PASSES],
  "the command has a conflict clause": [
    EXTERNAL,
    [...SWAP, "INSERT OR REPLACE INTO search (search) VALUES ('rebuild')"],
    PASSES,
  ],
  "the command has a rank": [
    EXTERNAL,
    [...SWAP, "INSERT INTO search (search, rank) VALUES ('rebuild', NULL)"],
    PASSES,
  ],
  "a row has the command's word": [
    EXTERNAL,
    [...SWAP, "INSERT INTO search (body) VALUES ('rebuild')"],
    /pointing at other rows.*VALUES \('rebuild'\)/s,
  ],
  "the index is rebuilt too early": [EXTERNAL, [REBUILD, ...RENUMBER], RENUMBERED],
  "the index is rebuilt later": [EXTERNAL, RENUMBER, PASSES, [REBUILD]],
  "the index is dropped later": [EXTERNAL, RENUMBER, PASSES, ["DROP TABLE search"]],
  "the index is new": [[], [...EXTERNAL, ...RENUMBER], RENUMBERED],
  "the table is only dropped": [EXTERNAL, ["DROP TABLE post"], PASSES],
  "the table is renamed first": [
    EXTERNAL,
    ["ALTER TABLE post RENAME TO old", POSTS[0]!, "INSERT INTO post SELECT id, body FROM old", DROP],
    RENUMBERED,
  ],
  "the indexed column is renamed": [
    EXTERNAL,
    copy("SELECT * FROM post", "id, text"),
    /search cannot read.*body/,
  ],
  "the content is a view": [
    [VIEW, ...index("content = shown, content_rowid = n")],
    ["DROP VIEW shown", ...RENUMBER, VIEW],
    RENUMBERED,
  ],
  "a trigger fills a contentless index": [
    [
      ...index("content = ''", "INSERT INTO search (rowid, body) SELECT rowid, body FROM post"),
      "CREATE TRIGGER t AFTER INSERT ON post BEGIN INSERT INTO search (rowid, body) VALUES (new.rowid, new.body); END",
    ],
    ["DROP TRIGGER t", ...RENUMBER],
    RENUMBERED,
  ],
  "the trigger's key is renamed": [
    KEYED,
    [...copy("SELECT * FROM post", NEW_KEY), feed("number", "u")],
    PASSES,
  ],
  "the trigger's key is renamed and renumbered": [
    KEYED,
    [...copy("SELECT NULL, body FROM post", NEW_KEY), feed("number")],
    RENUMBERED,
  ],
  "another definition of the index has no effect": [
    EXTERNAL,
    ["CREATE VIRTUAL TABLE IF NOT EXISTS search USING fts5 (title, content = post)", ...KEEP],
    PASSES,
  ],
  "a parent is renamed first": [BOTS, [...RENAME, DROP], DANGLING],
  "a parent is renamed to a name in mixed case": [
    BOTS,
    ['ALTER TABLE bot RENAME TO "Old"', ...RENAME.slice(1), DROP],
    DANGLING,
  ],
  "a parent with children is renamed first": [
    [...BOTS, "INSERT INTO bot VALUES (1)", "INSERT INTO message VALUES (1)"],
    [...RENAME, DROP],
    DANGLING,
  ],
  "an earlier migration renamed the parent": [[...BOTS, ...RENAME], [DROP], DANGLING],
  "the rename keeps references": [
    BOTS,
    ["PRAGMA foreign_keys = OFF", "PRAGMA legacy_alter_table = ON", ...RENAME, DROP],
    PASSES,
  ],
  "the child is rebuilt too": [BOTS, [...RENAME, DROP, "DROP TABLE message", BOTS[1]!], PASSES],
  "the child is rebuilt later": [BOTS, [...RENAME, DROP], PASSES, ["DROP TABLE message", BOTS[1]!]],
  "a later rebuild keeps the reference": [
    BOTS,
    [...RENAME, DROP],
    DANGLING,
    ["DROP TABLE message", "CREATE TABLE message (bot REFERENCES old)"],
  ],
  "a later migration only adds a column": [BOTS, [...RENAME, DROP], DANGLING, ["ALTER TABLE message ADD a"]],
};

Deno.test("the checks reject exactly the rebuilds that break a full-text index or a foreign key", async () => {
  for (const [name, [applied, migration, expected, later = []]] of Object.entries(CASES)) {
    const database = await SqlDatabase.open();
    database.batch(["CREATE TABLE other (a)", ...applied]);
    const definitions = (await database.rows(SELECT_DEFINITIONS)).map(([sql]) => ({ sql: String(sql) }));
    const statements = new RebuildChecks(definitions, applied).withChecks(migration, () => later);
    let problem = "";
    try {
      database.batch(statements.map((each) => isCheck(each) ? each.sql : each));
    } catch (error) {
      const { details, message } = error as NodeError;
      const failed = statements[details.statement_index ?? -1];
      problem = isCheck(failed) ? problemOf(failed, message) : message;
    }
    database.close();
    match(problem, expected, `${name}: ${problem}`);
  }
});
