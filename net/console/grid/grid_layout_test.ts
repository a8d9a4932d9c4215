import { deepEqual, ok } from "node:assert/strict";
import { columnWidths, moveBy, ROW_HEIGHT, visibleRows } from "./grid_layout.ts";

Deno.test("visibleRows() includes the viewport and a margin around it", () => {
  deepEqual(visibleRows(0, 10 * ROW_HEIGHT, 1_000_000), { first: 0, end: 22 });
  deepEqual(visibleRows(500 * ROW_HEIGHT, 10 * ROW_HEIGHT, 1_000_000), { first: 488, end: 522 });
  deepEqual(visibleRows(500 * ROW_HEIGHT, 10 * ROW_HEIGHT, 3), { first: 3, end: 3 });
});

Deno.test("columnWidths() widens columns with long values, up to a limit", () => {
  const columns = [{ name: "a" }, { name: "b" }, { name: "c" }, { name: "a long name" }];
  const rows = [[1n, "x".repeat(20), "x".repeat(999), 1n]];
  const [short = 0, long = 0, longest = 0, named = 0] = columnWidths(
    columns,
    rows,
    (text) => text.length * 8,
  );
  ok(short < named && named < long && long < longest && longest < 400);
});

Deno.test("moveBy() stays within the grid and can reach the header", () => {
  const size = { rows: 3, columns: 2, pageRows: 10 };
  const move = (key: string, row: number, column: number, isControl = false) =>
    moveBy({ key, isControl }, { row, column }, size);
  deepEqual(move("ArrowUp", 0, 0), { row: -1, column: 0 });
  deepEqual(move("ArrowUp", -1, 0), { row: -1, column: 0 });
  deepEqual(move("ArrowRight", 1, 1), { row: 1, column: 1 });
  deepEqual(move("PageDown", 0, 1), { row: 2, column: 1 });
  deepEqual(move("End", 0, 0, true), { row: 2, column: 1 });
  deepEqual(move("a", 0, 0), undefined);
});
