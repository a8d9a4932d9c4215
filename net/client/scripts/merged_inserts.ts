/**
 * Sends consecutive INSERT statements of constants as one statement with many rows. A dump has a statement for each
 * row, and compiling it costs a node several times as much as inserting the row.
 */
import { DEFER_FOREIGN_KEYS } from "../../../core/sql_text/foreign_keys_switch.ts";
import { mentionsTemporary } from "../../../core/sql_text/temporary_names.ts";
import { isWalraftError } from "../walraft_error.ts";
import type { Request } from "./pending_statements.ts";
import { failedIndexOf, type ScriptResponse, type ScriptResult } from "./script_requests.ts";

/** A shorter run would not pay for its `GUARD`. */
export const MERGED_MIN = 16;
/** A longer statement gains nothing, and could overflow the stack of `ROW`. */
const LENGTH_MAX = 16 * 1024;

const NAME = String.raw`(?:\w+|"[^"]*")`;
const START = new RegExp(
  String
    .raw`^(?:INSERT(?: OR (?:IGNORE|REPLACE))?|REPLACE) INTO ${NAME} ?(?:\(${NAME}(?:, ?${NAME})*\) ?)?VALUES ?(?=\()`,
  "i",
);
const LITERAL = String.raw`(?:'[^']*(?:''[^']*)*'|-?\d+(?:\.\d+)?(?:e[+-]?\d+)?|NULL|x'[\da-f]*')`;
const listOf = (item: string): string => String.raw`\(${item}(?:, ?${item})*\)`;
const orCallOf = (argument: string): string => `(?:${LITERAL}|(?:replace|char|unistr)${listOf(argument)})`;
/** Dumps write control characters with functions, as in `replace(replace('…','\r',char(13)),'\n',char(10))`. */
const ROW = new RegExp(`${listOf(orCallOf(orCallOf(orCallOf(LITERAL))))}$`, "iy");

/**
 * Fails with an integer overflow if a trigger, a default or a constraint could notice the merge. SQLite updates the
 * change counters and `sqlite_sequence` only at the end of a statement.
 */
const GUARD = "SELECT abs(-9223372036854775807 - count(*)) FROM (SELECT 1 FROM sqlite_schema " +
  "WHERE sql LIKE '%changes%(%' OR (type <> 'table' AND sql LIKE '%sqlite_sequence%') LIMIT 1)";

/** A request, and the number of original requests that it replaces. */
interface Merged {
  readonly request: Request;
  readonly count: number;
}

export class MergedInserts {
  #isAllowed = true;

  /**
   * Sends a batch that has deferred foreign keys, or none. If a statement fails, the batch is sent again without
   * merging, so that the error names the script's own statement.
   * @returns one result for each request, but only the sum of a merged run's `changes` is right
   */
  async send(
    requests: readonly Request[],
    send: (requests: readonly Request[]) => Promise<ScriptResponse>,
  ): Promise<ScriptResponse> {
    const merged = this.#isAllowed ? merge(requests) : undefined;
    if (merged === undefined || merged.length === requests.length) return await send(requests);
    try {
      const response = await send(merged.map(({ request }) => request));
      return {
        ...response,
        results: response.results.flatMap((result, at) => spread(result, merged[at]!.count)),
      };
    } catch (error) {
      const isRejected = isWalraftError(error) && !error.mayHaveCommitted && error.code !== "cancelled";
      if (!isRejected || failedIndexOf(error) === undefined) throw error;
    }
    this.#isAllowed = false;
    return await send(requests);
  }
}

function spread(result: ScriptResult, count: number): ScriptResult[] {
  return new Array<ScriptResult>(count).fill({ ...result, changes: 0 }).fill(result, 0, 1);
}

/** Returns undefined if a statement could check foreign keys earlier, or create a trigger that `GUARD` misses. */
function merge(requests: readonly Request[]): Merged[] | undefined {
  const [{ foreignKeys }] = requests as [Request];
  if (requests.some((each) => each.foreignKeys !== foreignKeys)) return undefined;
  const merged: Merged[] = [];
  for (let at = 0; at < requests.length;) {
    const first = requests[at]!;
    const start = insertStartOf(first.sql);
    let end = at;
    while (start !== undefined && end < requests.length && continues(requests[end]!, start)) end++;
    if (end === at && first.sql !== DEFER_FOREIGN_KEYS && prevents(first.sql)) return undefined;
    // The last statement stays separate, because it sets `changes()`.
    if (end - at > MERGED_MIN) {
      const rows = requests.slice(at, end - 1).map(({ sql }) => sql.slice(start!.length));
      merged.push({ request: { ...first, sql: GUARD }, count: 0 });
      merged.push({ request: { ...first, sql: start + rows.join(",") }, count: rows.length });
      at = end - 1;
    }
    do merged.push({ request: requests[at]!, count: 1 }); while (++at < end);
  }
  return merged;
}

function continues({ sql, params }: Request, start: string): boolean {
  return params === undefined && continuesInsert(sql, start);
}

/** Returns the text before an INSERT's first row, or undefined if the statement cannot be merged. */
export function insertStartOf(sql: string): string | undefined {
  return START.exec(sql)?.[0];
}

/** Whether `sql` consists of `start` and one row of constants. */
export function continuesInsert(sql: string, start: string): boolean {
  if (sql.length > LENGTH_MAX) return false;
  ROW.lastIndex = start.length;
  return sql.startsWith(start) && ROW.test(sql);
}

function prevents(sql: string): boolean {
  return mentionsTemporary(sql) || /defer_foreign_keys/i.test(sql);
}
