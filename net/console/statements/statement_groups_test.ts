import { deepEqual } from "node:assert/strict";
import type { StatementStatistics } from "../../client/mod.ts";
import { groupStatements } from "./statement_groups.ts";

Deno.test("groupStatements() ranks a statement by its time in all databases", () => {
  const statements = [
    { database: "a", procedure: "m.p", sql: "SELECT ?", totalMs: 5, p99Ms: 5 },
    { database: "b", procedure: null, sql: "SELECT ?", totalMs: 4, p99Ms: 1 },
    { database: "c", procedure: null, sql: "SELECT ?", totalMs: 3, p99Ms: 2 },
  ] as StatementStatistics[];
  const groups = groupStatements(statements)
    .map(({ top, totals, databaseCount }) => [top.database, databaseCount, totals.totalMs, totals.p99Ms]);
  deepEqual(groups, [["b", 2, 7, 2], ["a", 1, 5, 5]]);
});
