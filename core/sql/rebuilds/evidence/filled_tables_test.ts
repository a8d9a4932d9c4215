import { deepEqual, equal } from "node:assert/strict";
import { keywordOf } from "../../../sql_text/statements.ts";
import { FilledTables } from "./filled_tables.ts";

function evidenceAfter(script: readonly string[], sql = "DROP TABLE t") {
  const tables = new FilledTables();
  for (const each of script) tables.note(each, keywordOf(each));
  return tables.mark({ sql }, keywordOf(sql)).options?.evidence?.[0];
}

Deno.test("FilledTables tells copies from other filled tables, through renames and drops", () => {
  const copy = "CREATE TABLE a AS SELECT * FROM t";
  const cases = [
    [[copy, "ALTER TABLE a ADD x", "CREATE INDEX i ON a (x)"], [], ["a"]],
    [[copy, "INSERT INTO a VALUES (1)"], ["a"], ["a"]],
    [[copy, "INSERT INTO b SELECT * FROM a", "DROP TABLE a", "ALTER TABLE b RENAME TO c"], [], ["c"]],
    [["INSERT INTO a VALUES (1)", "DROP TABLE a", "INSERT INTO a VALUES (1)"], ["a"], []],
  ] as const;
  for (const [script, filled, copies] of cases) deepEqual(evidenceAfter(script), { filled, copies });
  equal(evidenceAfter([copy], "DROP INDEX t"), undefined);
});

Deno.test("FilledTables forgets the oldest tables, and ignores very long names", () => {
  const names = Array.from({ length: 129 }, (_, at) => `t${at}`);
  deepEqual(evidenceAfter(names.map((name) => `CREATE TABLE ${name} (a)`))?.filled, names.slice(1));
  equal(evidenceAfter([`CREATE TABLE ${"a".repeat(257)} (a)`]), undefined);
});
