import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { temporaryQualifier } from "./temporary_access.ts";

const CREATE = "CREATE TEMP TABLE t (a)";

/** Returns the last statement as the node receives it. */
function qualified(right: "write" | "schema", ...statements: string[]): string | undefined {
  const qualify = temporaryQualifier(
    { id: "id", role: "client", grants: [{ database: "shop", right }] },
    "shop",
  );
  return statements.map((sql) => qualify({ sql, parameters: [] }).sql.replace("  ", " ")).at(-1);
}

Deno.test("temporaryQualifier() qualifies only the names of a writer's own temporary objects", () => {
  const cases = [
    [[CREATE, "DROP TABLE IF EXISTS T"], "DROP TABLE IF EXISTS temp.T"],
    [[CREATE, "CREATE TEMP VIEW v AS SELECT 1", "DROP TABLE t"], "DROP TABLE temp.t"],
    [[CREATE, "CREATE INDEX i ON t (a)"], "CREATE INDEX temp.i ON t (a)"],
    [[CREATE, "CREATE INDEX i ON t (a)", "DROP INDEX i"], "DROP INDEX temp.i"],
    [[CREATE, "ALTER TABLE t RENAME TO u", "DROP TABLE u"], "DROP TABLE temp.u"],
  ] as const;
  for (const [statements, expected] of cases) {
    strictEqual(qualified("write", ...statements), expected);
    strictEqual(qualified("schema", ...statements), statements.at(-1));
  }
  const unchanged = [
    ["DROP TABLE t"],
    ["CREATE TABLE t (a)", "DROP TABLE t"],
    ["CREATE TEMP TRIGGER g INSERT ON t BEGIN SELECT 1; END", "DROP TABLE t"],
    ...["DROP TABLE u", "DROP TABLE main.t", "CREATE TABLE t (a)", "CREATE INDEX t ON u (a)", "DELETE FROM t"]
      .map((sql) => [CREATE, sql]),
    [CREATE, "CREATE TRIGGER g INSERT ON t BEGIN SELECT 1; END"],
  ];
  for (const statements of unchanged) strictEqual(qualified("write", ...statements), statements.at(-1));
});

Deno.test("temporaryQualifier() stops remembering names after 4 MiB of SQL", () => {
  const after = (excess: number) =>
    qualified(
      "write",
      "CREATE TEMP TABLE u (a) --".padEnd(4 * 1024 * 1024 - CREATE.length + excess, "x"),
      CREATE,
      "DROP TABLE t",
    );
  deepStrictEqual([after(0), after(1)], ["DROP TABLE temp.t", "DROP TABLE t"]);
});
