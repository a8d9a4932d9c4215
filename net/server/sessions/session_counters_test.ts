import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { SessionCounters } from "./session_counters.ts";

const QUERIES = ["SELECT changes()", "SELECT last_insert_rowid()", "SELECT total_changes()", "SELECT 1"];

Deno.test("SessionCounters needs the writer for nonzero counters, and rejects reads of unknown ones", () => {
  const cases: readonly (readonly [Partial<SessionCounters>, string])[] = [
    [{}, "reader reader reader reader"],
    [{ values: { changes: 0, lastInsertRowid: 0 } }, "reader reader reader reader"],
    [{ values: { changes: 1, lastInsertRowid: 0 } }, "writer writer reader reader"],
    [{ values: { changes: 0, lastInsertRowid: -1 } }, "writer writer reader reader"],
    [{ total: 1 }, "reader reader writer reader"],
    [{ total: undefined }, "reader reader sql_error reader"],
    [{ areLost: true }, "sql_error sql_error reader reader"],
  ];
  for (const [state, expected] of cases) {
    const counters = Object.assign(new SessionCounters(), state);
    const routes = QUERIES.map((sql) =>
      counters.rejectionOf(sql)?.code ?? (counters.needWriter(sql) ? "writer" : "reader")
    );
    deepStrictEqual([routes.join(" "), counters.areFresh], [expected, Object.keys(state).length === 0]);
  }
});

Deno.test("SessionCounters stays lost until a write reports a rowid", () => {
  const counters = Object.assign(new SessionCounters(), { areLost: true });
  counters.record({ changes: 1, lastInsertRowid: 0 });
  const failed = new NodeError("constraint_failed", "failed", { counters: { changes: 2, rowid: "0" } });
  throws(() => counters.rethrow(failed), failed);
  deepStrictEqual([counters.values, counters.areLost], [{ changes: 2, lastInsertRowid: 0 }, true]);
  counters.record({ changes: 1, lastInsertRowid: 5 });
  strictEqual(counters.areLost, false);
});

Deno.test("SessionCounters forgets the total if a write may have changed it without reporting it", () => {
  const counters = new SessionCounters();
  const reporting = (total: object) =>
    new NodeError("sql_error", "failed", { counters: { changes: 0, rowid: "0", ...total } });
  const cases = [
    [reporting({ total: 8 }), 8],
    [reporting({}), undefined],
    [new NodeError("commit_unknown", "unknown"), undefined],
    [new NodeError("timeout", "no effect"), 5],
    [new TypeError("a bug"), 5],
  ] as const;
  for (const [error, total] of cases) {
    counters.total = 5;
    throws(() => counters.rethrowWithTotal(error), error);
    throws(() => counters.rethrow(error), error);
    strictEqual(counters.total, total);
  }
  counters.recordTotal({ format: "json", count: 0, bytes: new Uint8Array(0) });
  strictEqual(counters.total, undefined);
});
