import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { type Control, parseControl } from "./control.ts";
import { KEYWORDS } from "./sql_keywords.ts";
import { statementsOf } from "./statements.ts";

/** Derives a statement's meaning from the program that SQLite compiles for it. */
function controlInSqlite(db: DatabaseSync, sql: string): Control | undefined {
  let program;
  try {
    program = db.prepare(`EXPLAIN ${sql}`).all();
  } catch {
    return undefined;
  }
  const find = (wanted: string) => program.find(({ opcode }) => opcode === wanted);
  const savepoint = find("Savepoint");
  if (savepoint !== undefined) {
    const action = (["open", "release", "rollback"] as const)[Number(savepoint.p1)]!;
    return { kind: "savepoint", action, name: String(savepoint.p4).toLowerCase() };
  }
  const { p1, p2 } = find("AutoCommit")!;
  if (p1 === 0) return { kind: find("Transaction") ? "begin_immediate" : "begin" };
  return { kind: p2 === 1 ? "rollback" : "commit" };
}

Deno.test("parseControl() agrees with SQLite on all short statements, and on every keyword as a name", () => {
  const db = new DatabaseSync(":memory:");
  const check = (sql: string) => deepStrictEqual(parseControl(sql), controlInSqlite(db, sql), sql);
  const words = "DEFERRED immediate EXCLUSIVE TRANSACTION TO SAVEPOINT COMMIT END S 'a''B' 1 (".split(" ");
  const extend = (sql: string, depth: number): void => {
    check(sql);
    if (depth > 0) words.forEach((word) => extend(`${sql} ${word}`, depth - 1));
  };
  for (const verb of ["BEGIN", "COMMIT", "end", "ROLLBACK", "SAVEPOINT", "RELEASE"]) extend(verb, 3);
  extend("ROLLBACK TRANSACTION t TO", 3);
  const names = ['"x y"', "[x]", "`x`", '""', "é", "a$", "$a", "?", "1a", "x'00'", "'a", "a.b", "a /* b"];
  for (const name of [...KEYWORDS.split(/\s+/), ...names]) {
    for (const head of ["SAVEPOINT", "RELEASE", "ROLLBACK/**/TO", "END TRANSACTION"]) {
      check(`${head} ${name}`);
    }
  }
  db.close();
});

Deno.test("other databases' transaction control takes effect or is left to SQLite", () => {
  const expected = {
    begin: ["BEGIN WORK", "BEGIN CONCURRENT", "BEGIN TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ WRITE"],
    begin_read_only: ["BEGIN READONLY", "BEGIN TRANSACTION READONLY", "BEGIN READ ONLY"],
    commit: ["COMMIT WORK", "; COMMIT AND NO CHAIN ;; -- done"],
    rollback: ["ROLLBACK WORK"],
    write: [
      "ROLLBACK s",
      "ROLLBACK AND CHAIN",
      "END IF",
      "COMMIT RELEASE",
      "BEGIN READ ONLY,",
      "BEGIN WORK x",
    ],
  };
  for (const [kind, statements] of Object.entries(expected)) {
    for (const sql of statements) {
      const [statement] = statementsOf(sql);
      deepStrictEqual([statement!.kind, statement!.keyword === ""], [kind, kind === "write"], sql);
      strictEqual(parseControl(sql)?.kind ?? "write", kind, sql);
    }
  }
  strictEqual(parseControl("COMMIT; DELETE FROM t"), undefined);
});
