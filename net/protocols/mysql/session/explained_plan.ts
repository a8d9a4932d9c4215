import { quoted } from "../sql/literals.ts";

/** One row of MySQL's EXPLAIN output, describing access to one table. */
interface Step {
  readonly table: string;
  readonly type: string;
  readonly key: string | null;
  readonly ref: string | null;
  readonly extra: string[];
}

const READS =
  /^(SCAN|SEARCH) (.+?)(?: USING (?:(?:AUTOMATIC )?(?:PARTIAL )?(COVERING )?INDEX (.+?)|(INTEGER PRIMARY KEY|PRIMARY KEY)))?(?: \((.+)\))?(?: LEFT-JOIN)?$/;
/** Maps phrases in a SQLite plan to values of MySQL's Extra column. */
const EXTRAS: readonly (readonly [RegExp, string])[] = [
  [/TEMP B-TREE FOR (?:LAST .* OF )?ORDER BY/, "Using filesort"],
  [/TEMP B-TREE FOR/, "Using temporary"],
];

/**
 * Converts a SQLite query plan to MySQL's EXPLAIN columns, which tools expect. Row estimates are unavailable.
 * @param details the detail column of EXPLAIN QUERY PLAN, in order
 * @returns a query that produces the rows
 */
export function planText(details: readonly string[]): string {
  const steps: Step[] = [];
  const extras: string[] = [];
  for (const detail of details) {
    const [, how, table = "", covering, index, primary, condition] = READS.exec(detail) ?? [];
    if (how === undefined || detail === "SCAN CONSTANT ROW") {
      extras.push(EXTRAS.find(([words]) => words.test(detail))?.[1] ?? detail);
      continue;
    }
    const key = index ?? (primary === undefined ? null : "PRIMARY");
    const isRange = condition !== undefined && /[<>]/.test(condition.replaceAll("<expr>", ""));
    const type = how === "SCAN"
      ? key === null ? "ALL" : "index"
      : isRange
      ? "range"
      : primary === undefined
      ? "ref"
      : "eq_ref";
    const own = key?.startsWith(`${table}.`) ? key.slice(table.length + 1) : key;
    const extra = covering === undefined ? [] : ["Using index"];
    steps.push({ table, type, key: own, ref: condition ?? null, extra });
  }
  if (steps.length === 0) steps.push({ table: "", type: "", key: null, ref: null, extra: [] });
  for (const each of extras) steps[0]!.extra.push(each);
  const rows = quoted(JSON.stringify(steps.map((step) => ({ ...step, extra: step.extra.join("; ") }))));
  return `SELECT 1 AS id, 'SIMPLE' AS select_type, nullif(value ->> 'table', '') AS "table", NULL AS partitions,
    nullif(value ->> 'type', '') AS type, value ->> 'key' AS possible_keys, value ->> 'key' AS "key", NULL AS key_len,
    value ->> 'ref' AS ref, NULL AS rows, NULL AS filtered, nullif(value ->> 'extra', '') AS Extra FROM json_each(${rows})`;
}
