import { deepEqual, throws } from "node:assert/strict";
import { forwardStatements, toModuleBatch } from "./migration_script.ts";

const [CREATE, DROP] = ["CREATE TABLE a (id)", "DROP TABLE a"];

Deno.test("forwardStatements() skips the undo section of each tool's format", () => {
  const markers = [
    ["-- +goose Up", "-- +goose Down"],
    ["-- +migrate Up notransaction", "--+migrate down"],
    ["-- migrate:up transaction:false", "-- migrate:down"],
    ["-- Up", "-- Down"],
    ["", "  -- DOWN\r"],
    ["-- Up Migration", "-- Down Migration"],
    ["-- ==== UP ====", "-- ==== ROLLBACK ===="],
    ["-- Up: create the table", "-- Down (drop it again)"],
    ["-- Up migration for table a", "-- Down migration for table a"],
    ["/* up */", "/* down */"],
    ["# --- !Ups", "# --- !Downs"],
    ["-- // create a", "-- //@UNDO"],
    ["", "---- create above / drop below ----"],
  ];
  for (const [up, down] of markers) {
    deepEqual(forwardStatements([`${up}\n${CREATE};\n\n${down}\n${DROP};\n`]), [CREATE], down);
  }
  deepEqual(forwardStatements([`${CREATE}; -- migrate:down\n${DROP};`]), [CREATE]);
  deepEqual(forwardStatements(["SELECT '; -- migrate:down\n'"]), ["SELECT '; -- migrate:down\n'"]);
  deepEqual(forwardStatements([`-- Down\n${DROP};\n-- Up\n${CREATE}`]), [CREATE]);
  deepEqual(
    forwardStatements([`-- migrate:up\n${CREATE}\n-- migrate:down\n${DROP}\n-- migrate:up\nSELECT 1`]),
    [
      CREATE,
      "SELECT 1",
    ],
  );
});

Deno.test("forwardStatements() keeps comments and strings that only resemble markers", () => {
  const statements = [
    "CREATE TABLE vote (\n  -- up\n  up INT,\n  -- down\n  down INT\n)",
    "INSERT INTO help VALUES ('\n-- +goose Down\n')",
    "CREATE TRIGGER t AFTER INSERT ON vote BEGIN\n  SELECT 1;\n  -- rollback\n  SELECT RAISE(ROLLBACK, 'no');\nEND",
  ];
  const comments = [
    "-- down the road, add an index",
    "/*\n-- Down\n*/",
    "--rollback DROP TABLE a;",
    "-- Down: 5 %",
  ];
  for (const comment of comments) {
    deepEqual(forwardStatements([statements.join(`;\n${comment}\n`)]), statements, comment);
  }
  deepEqual(forwardStatements([`-- Revert\n${DROP};\n-- Rollback\n-- ${CREATE};`]), [DROP]);
});

Deno.test("toModuleBatch() replaces BEGIN and COMMIT and keeps the statement numbers", () => {
  const expected = ["SELECT NULL", CREATE, "SELECT NULL"];
  deepEqual(toModuleBatch(forwardStatements([`BEGIN IMMEDIATE TRANSACTION; ${CREATE}; END;`])), expected);
  deepEqual(toModuleBatch(forwardStatements(["begin", CREATE, { sql: "COMMIT", params: [] }])), expected);
  throws(() => forwardStatements(["SAVEPOINT s; ROLLBACK TO s"]), /SAVEPOINT but no RELEASE/);
  deepEqual(forwardStatements(["-- Nothing to do.\n"]), []);
});

Deno.test("forwardStatements() rejects scripts whose meaning is unclear", () => {
  throws(
    () => forwardStatements([`${CREATE};\n-- Rollback\n${DROP};`]),
    /comment on line 2 may start a section/,
  );
  for (
    const [up, down] of [
      ["-- Up", "-- Down drop it"],
      ["", "-- Down migration: drop"],
      ["-- migrate:up", "-- Undo"],
    ]
  ) {
    throws(() => forwardStatements([`${up}\n${CREATE};\n${down}\n${DROP};`]), /comment on line 3 may start/);
  }
  throws(
    () => forwardStatements([`-- Upgrade\n${CREATE};\n-- Reverse (lookup table)\n${DROP};`]),
    /line 3/,
  );
  throws(() => forwardStatements([`-- Down\n${DROP};`]), /only a down section/);
  throws(() => forwardStatements([`BEGIN; ${CREATE}; ROLLBACK;`]), /contains ROLLBACK/);
  throws(() => forwardStatements([`BEGIN; ${CREATE};`]), /BEGIN but no COMMIT/);
  throws(() => forwardStatements(["-- +goose ENVSUB ON\nSELECT '${HOME}'"]), /ENVSUB is not supported/);
});

Deno.test("forwardStatements() follows a tool's markers, not the comments between them", () => {
  const up = `-- +goose Up\nSELECT 1;\n-- Rollback: ${DROP}\n-- down (votes)\n${CREATE};`;
  deepEqual(forwardStatements([`${up}\n-- +goose Down\n-- Upgrade\n${DROP};`]), ["SELECT 1", CREATE]);
});

Deno.test("an ambiguous heading is an error only if the statements below it can undo those above it", () => {
  const undoing = [
    ['CREATE UNIQUE INDEX "I" ON a (id)', "DROP INDEX IF EXISTS main.i"],
    [DROP, CREATE],
    ["ALTER TABLE a ADD b", "ALTER TABLE a DROP b"],
    ["ALTER TABLE a RENAME TO b", "ALTER TABLE b RENAME TO a"],
    ["INSERT INTO a VALUES (1)", "WITH x AS (SELECT 1) DELETE FROM a"],
    ["UPDATE a SET id = 1", "UPDATE a SET id = 0"],
  ];
  for (const pair of undoing) {
    throws(() => forwardStatements([pair.join(";\n-- Undo\n")]), /may start/, pair[0]);
  }
  for (
    const pair of [
      [CREATE, "DROP TABLE b"],
      [CREATE, "INSERT INTO a VALUES (1)"],
      ["ALTER TABLE a ADD b", "ALTER TABLE a ADD c"],
    ]
  ) {
    const warnings: string[] = [];
    deepEqual(forwardStatements([pair.join(";\n-- Undo\n")], (warning) => warnings.push(warning)), pair);
    deepEqual(warnings.length, 1);
  }
});
