import { equal, match } from "node:assert/strict";
import { lostTriggersOf } from "./lost_triggers.ts";

const CREATE = "CREATE TRIGGER Logged AFTER UPDATE OF a, b ON T BEGIN SELECT 1; END";
const STORED = [{ name: "Logged", table: "T", sql: CREATE }];
const REBUILD = ["CREATE TABLE n (a)", 'DROP TABLE "t"', "ALTER TABLE n RENAME TO t"];

Deno.test("a rebuild loses its table's triggers, and the error has both statements", () => {
  const problem = lostTriggersOf(STORED, REBUILD, () => ["DROP TRIGGER other"])!;
  match(
    problem,
    /the trigger Logged on T\..*\nCREATE TRIGGER Logged .* END;\n.*\nDROP TRIGGER IF EXISTS "Logged";$/,
  );
  for (
    const statements of [
      ["ALTER TABLE t RENAME TO old", "CREATE TABLE t (a)", "DROP TABLE old"],
      ["DROP TABLE IF EXISTS main.t", "CREATE TABLE t (a)"],
      [...REBUILD, "ALTER TABLE t RENAME TO u"],
      [...REBUILD, CREATE, ...REBUILD],
    ]
  ) match(lostTriggersOf(STORED, statements, () => [])!, /would lose/, statements.join());
});

Deno.test("no trigger is lost if its table is gone, or a migration creates or drops it", () => {
  const cases = [
    [["DROP TABLE t"], ["CREATE TABLE t (a)"]],
    [["ALTER TABLE t RENAME TO u", "DROP TABLE u"], []],
    [["CREATE TEMP TABLE t (a)", "DROP TABLE temp.t"], []],
    [[...REBUILD, CREATE], []],
    [["DROP TRIGGER logged", ...REBUILD], []],
    [REBUILD, [CREATE]],
    [REBUILD, ["DROP TRIGGER IF EXISTS `LOGGED`"]],
  ];
  for (const [own, later] of cases) equal(lostTriggersOf(STORED, own!, () => later!), undefined, own!.join());
});
