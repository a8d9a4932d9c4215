import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { RESERVED_ROWID_MAX } from "../../sql/journal/reserved_rowids.ts";
import { RowidReservations } from "./rowid_reservations.ts";

const statement = (sql: string) => ({ sql, parameters: [] });
const ONE = statement("INSERT INTO t VALUES (1)");
const TWO = statement("INSERT INTO T VALUES (1), (2)");
const IGNORING = statement("INSERT OR IGNORE INTO t VALUES (1)");
const RECORDED = { format: "json", rowShape: "arrays", wallMs: 0 } as const;

const outcome = (changes: number | bigint, lastInsertRowid: number | bigint) => ({
  rowCount: 0,
  changes,
  lastInsertRowid,
});
const exact = (first: number) => ({ first, isExact: true, series: 7 });
const next = (rowids: RowidReservations) => rowids.reserve(ONE).rowids?.first;

Deno.test("RowidReservations gives each plain INSERT the next rowids of its table", () => {
  const rowids = new RowidReservations(() => 7);
  deepStrictEqual(rowids.reserve(TWO), { ...TWO, rowids: { first: 1, isExact: false, series: 7 } });
  const firsts = [ONE, statement("INSERT INTO u VALUES (1)"), ONE].map((each) =>
    rowids.reserve(each).rowids?.first
  );
  deepStrictEqual(firsts, [3, 1, 4]);
  for (const other of [statement("INSERT INTO unreserved SELECT 1"), { ...ONE, recorded: RECORDED }]) {
    strictEqual(rowids.reserve(other), other);
  }
  strictEqual(next(rowids), 5);
  rowids.reserve(statement("WITH c AS (VALUES (1, (2)), (3, 4)) INSERT INTO t SELECT max(column1) FROM c"));
  strictEqual(next(rowids), 8);
});

Deno.test("RowidReservations tracks at most 1,000 tables", () => {
  const rowids = new RowidReservations(() => 7);
  const first = (table: number) =>
    rowids.reserve(statement(`INSERT INTO t${table} VALUES (1)`)).rowids?.first;
  for (let table = 1; table < 1_000; table++) first(table);
  deepStrictEqual([1_000, 1_001, 1].map(first), [1, undefined, 2]);
});

Deno.test("RowidReservations learns from a result which rowids were used and where the table ends", () => {
  const rowids = new RowidReservations(() => 7);
  deepStrictEqual(rowids.noteResult(rowids.reserve(TWO), outcome(2n, 51n)), exact(50));
  const [earlier, later] = [rowids.reserve(ONE), rowids.reserve(ONE)];
  deepStrictEqual(rowids.noteResult(later, outcome(1, 53)), exact(53));
  deepStrictEqual(rowids.noteResult(earlier, outcome(1, 52)), exact(52));
  strictEqual(next(rowids), 54);
});

Deno.test("RowidReservations reports an insert that skipped ahead to another statement's rowids", () => {
  for (
    const [last, expected, free] of [[1, exact(1), 4], [2, "taken", 4], [3, "taken", 4], [4, exact(4), 5]]
  ) {
    const rowids = new RowidReservations(() => 7);
    const own = rowids.reserve(ONE);
    rowids.reserve(TWO);
    deepStrictEqual([rowids.noteResult(own, outcome(1, Number(last))), next(rowids)], [expected, free]);
  }
});

Deno.test("RowidReservations learns nothing from a result that may not show the statement's rowids", () => {
  const cases = [
    [ONE, undefined, 0, false],
    [TWO, outcome(1, 50), 0, false],
    [ONE, outcome(0, 50), 0, false],
    [ONE, outcome(1, RESERVED_ROWID_MAX), 0, false],
    [ONE, outcome(1, RESERVED_ROWID_MAX - 1), 0, true],
    [ONE, outcome(1, 50), 50, true],
    [IGNORING, outcome(1, 50), undefined, false],
    [IGNORING, outcome(1, 50), 50n, false],
    [IGNORING, outcome(1, 50), 49, true],
  ] as const;
  for (const [sent, result, previousRowid, learns] of cases) {
    const rowids = new RowidReservations(() => 7);
    const reserved = rowids.reserve(sent);
    const last = Number(result?.lastInsertRowid);
    deepStrictEqual(
      rowids.noteResult(reserved, result, previousRowid),
      learns ? exact(last) : reserved.rowids,
    );
    strictEqual(next(rowids), learns ? last + 1 : sent === TWO ? 3 : 2);
  }
  const rowids = new RowidReservations(() => 7);
  for (const unreserved of [undefined, ONE]) {
    strictEqual(rowids.noteResult(unreserved, outcome(1, 50)), undefined);
  }
  deepStrictEqual(
    rowids.noteResult({ ...ONE, rowids: exact(9), recorded: RECORDED }, outcome(1, 50)),
    exact(9),
  );
  strictEqual(next(rowids), 1);
});

Deno.test("RowidReservations starts a new series when a table restarts, and distrusts earlier results", () => {
  let series = 6;
  const rowids = new RowidReservations(() => ++series);
  const [first, second] = [rowids.reserve(ONE), rowids.reserve(ONE)];
  deepStrictEqual(rowids.noteResult(first, outcome(1, 11)), exact(11));
  rowids.reserve(statement("DELETE FROM t"));
  strictEqual(rowids.noteResult(second, outcome(1, 11)), "taken");
  deepStrictEqual(rowids.reserve(ONE).rowids, { first: 1, isExact: false, series: 8 });
});
