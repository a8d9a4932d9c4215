import type { RecentStatement, StatementIdentity, StatementTotals, Statistics } from "../../client/mod.ts";
import { alignTable } from "../terminal/table_format.ts";
import { visible } from "../../common/visible_text.ts";

/** The rows per section, so that the report fits on about one screen. `--json` has all of them. */
const ROWS_MAX = 10;
/** The figures of a statement or database. */
const FIGURES = ["total ms", "calls", "errors", "rows", "read", "written", "scanned"];

/** Formats statistics for a terminal. Each statement is on its own line, because it is too long for a column. */
export function formatStatistics(
  { cluster, statements, databases, slow, failed, silentMembers }: Statistics,
): string {
  const sections = [
    cluster === undefined ? "" : `These statistics cover only cluster ${cluster} of the fleet\n`,
    silentMembers.map((id) => `node ${id} is unreachable, so it is not included\n`)
      .join(""),
    section("Databases", ["database", ...FIGURES], databases, (each) => [each.name, ...figuresOf(each)]),
    section(
      "Statements",
      ["database", ...FIGURES, "p99 ms"],
      statements,
      (each) => [each.database, ...figuresOf(each), each.p99Ms.toFixed(2)],
      (each) => textsOf(each),
    ) || "no statements have run since the nodes started\n",
    recentSection("Recent slow runs", slow),
    recentSection("Recent failures", failed),
  ];
  return sections.filter((text) => text !== "").join("\n");
}

function recentSection(title: string, runs: readonly RecentStatement[]): string {
  const linesOf = ({ error, ...run }: RecentStatement): string[] =>
    error === null ? textsOf(run) : [...textsOf(run), `${error.code}: ${error.message}`];
  // Show only the latest of equal runs.
  const groups = Map.groupBy(runs, (run) => [run.database, ...linesOf(run)].join());
  const cellsOf = (run: RecentStatement) => [run.database, run.time, String(run.node), run.ms.toFixed(1)];
  const latest = Array.from(groups.values(), ([run]) => run!);
  // Databases take turns, so that a noisy one does not fill the list.
  const turns = [...Map.groupBy(latest, (run) => run.database).values()].flatMap((own) => [...own.entries()]);
  const ordered = turns.sort(([a], [b]) => a - b).map(([, run]) => run);
  return section(title, ["database", "time", "node", "ms"], ordered, cellsOf, linesOf);
}

/** @param linesOf returns the lines to print below an item's row */
function section<T>(
  title: string,
  header: readonly string[],
  items: readonly T[],
  cellsOf: (item: T) => string[],
  linesOf: (item: T) => string[] = () => [],
): string {
  if (items.length === 0) return "";
  const shown = items.slice(0, ROWS_MAX);
  const lines = alignTable(header, shown.map(cellsOf), header.map((_, at) => at > 0), undefined)
    .trimEnd().split("\n");
  const rows = lines.splice(-shown.length)
    .flatMap((row, at) => [row, ...linesOf(shown[at]!).map((line) => `  ${visible(line)}`)]);
  const count = items.length > ROWS_MAX ? ` (${ROWS_MAX} of ${items.length})` : "";
  return [title + count, ...lines, ...rows, ""].join("\n");
}

function figuresOf(totals: StatementTotals): string[] {
  const { totalMs, calls, errors, rows, pagesRead, pagesWritten, fullScanRows, autoIndexRows } = totals;
  return [totalMs.toFixed(1), calls, errors, rows, pagesRead, pagesWritten, fullScanRows + autoIndexRows].map(
    String,
  );
}

function textsOf({ kind, sql, mysqlSql = sql, procedure }: StatementIdentity): string[] {
  if (mysqlSql !== sql) return [sql, `MySQL: ${mysqlSql}`];
  return [kind === "statement" && procedure !== null ? `in ${procedure}: ${sql}` : sql];
}
