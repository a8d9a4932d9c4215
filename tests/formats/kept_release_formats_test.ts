/** Pins the two records of a cluster's release. Existing clusters store them, so never change these values. */
import { deepStrictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { drawClusterId, drawSuccessorId, isSince05 } from "../../core/base/history/cluster_lineage.ts";
import {
  compatibilityOf,
  compatibilityWrites,
  SELECT_COMPATIBILITY,
} from "../../core/base/tables/compatibility_table.ts";
import { SeededRandom } from "../support/seeded_random.ts";

Deno.test("a cluster ID shows whether 0.5 bootstrapped the cluster, even after a recovery", () => {
  const random = new SeededRandom(1);
  const ids = ["9c47ba4fbd946ee3c18f6242a8843179", "9c47ba4fc1a50005c18f6242a8843179", drawClusterId(random)];
  deepStrictEqual(ids.map(isSince05), [false, true, true]);
  deepStrictEqual(ids.map((id) => isSince05(drawSuccessorId(id, random))), [false, true, true]);
});

Deno.test("a stored release stays readable, and another node's result does not replace it", () => {
  using file = new DatabaseSync(":memory:");
  file.exec(
    `CREATE TABLE compatibility_2 (database TEXT PRIMARY KEY, release TEXT, mysql_unmarked_tables TEXT)
    STRICT, WITHOUT ROWID; INSERT INTO compatibility_2 VALUES ('*', '0.3', 'unchecked')`,
  );
  for (const { sql, parameters } of compatibilityWrites("*", { release: "0.4" }, false)) {
    file.prepare(sql).run(...parameters);
  }
  const [kept] = compatibilityOf(SELECT_COMPATIBILITY.flatMap((sql) => file.prepare(sql).all()));
  deepStrictEqual([kept?.release, kept?.mysqlUnmarkedTables], ["0.3", "unchecked"]);
});
