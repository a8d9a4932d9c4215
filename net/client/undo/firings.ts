/** Collects the values with which later writes fired a trigger. */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import type { Json } from "../calls/attempt.ts";
import { decodeValue } from "../values/json_values.ts";
import { isInvalidText } from "./changed_rows.ts";
import type { StoredChange } from "./log_entries.ts";
import type { Remedy } from "./refusal.ts";
import { insertions, numbered, pairsEqual, temporaryTable } from "./sql_parts.ts";
import type { Write } from "./steps.ts";
import type { Operand } from "./trigger_scope.ts";
import type { Trigger } from "./trigger_text.ts";

export interface FiringFilter extends Pick<Trigger, "table" | "event" | "columns"> {
  /** The values to collect. */
  readonly operands: readonly Operand[];
  /** The options that make the search unnecessary. */
  readonly remedies: readonly Remedy[];
}

/** A firing whose values are unknown. Any other one is a list of literals. */
const UNKNOWN = "";

/** Returns undefined if the change did not fire the trigger. */
export function firingOf(
  { table, event, columns, operands }: FiringFilter,
  change: StoredChange,
): string | undefined {
  // An update that changes a key is recorded as a deletion and an insertion.
  if (foldCase(change.table) !== table || (event !== "UPDATE" && event.toLowerCase() !== change.op)) {
    return undefined;
  }
  const cellOf = (row: Json, name: string): unknown =>
    Object.entries(row).find(([column]) => foldCase(column) === name)?.[1];
  const isChanged = (name: string): boolean =>
    JSON.stringify(cellOf(change.old!, name)) !== JSON.stringify(cellOf(change.new!, name));
  if (change.op === "update" && columns?.some(isChanged) === false) return undefined;
  const cells = operands.map(({ side, name }) => cellOf(change[side] ?? change.old ?? change.new!, name));
  if (cells.some((cell) => cell === undefined || isInvalidText(cell))) return UNKNOWN;
  return cells.map((cell) => sqlLiteral(decodeValue(cell))).join();
}

/** The temporary table has a firing's values as `vN`, unless `is_unknown` is set. */
export class Firings {
  readonly filter: FiringFilter;
  readonly #temporary: string;
  readonly #found = new Set<string>();

  constructor(filter: FiringFilter, temporary: string) {
    this.filter = filter;
    this.#temporary = temporary;
  }

  /** @param hasGaps whether some entries could not be read */
  add(firings: Iterable<string>, hasGaps: boolean): void {
    for (const firing of firings) this.#found.add(firing);
    if (hasGaps) this.#found.add(UNKNOWN);
  }

  fill(): Write[] {
    const values = numbered("v", this.filter.operands);
    const rows = this.#found.has(UNKNOWN)
      ? [["1", ...values.map(() => "NULL")].join()]
      : Array.from(this.#found, (firing) => `0,${firing}`);
    const columns = ["is_unknown", ...values];
    return temporaryTable(this.#temporary, columns, columns, [
      ...insertions(this.#temporary, rows),
      ...values.map((name) => ({ sql: `UPDATE ${this.#temporary} SET ${name} = ${normalized(name)}` })),
    ]);
  }

  /** Returns the condition that a firing may have had these values. */
  includes(values: readonly string[]): string {
    const isEqual = pairsEqual(numbered("f.v", values), values.map(normalized)) || "1";
    const exists = (condition: string): string =>
      `EXISTS (SELECT 1 FROM ${this.#temporary} f WHERE ${condition})`;
    return `(${exists("is_unknown = 1")} OR ${exists(`is_unknown = 0 AND ${isEqual}`)})`;
  }
}

/** Maps values that IS finds equal, under any affinity or built-in collation, to one value other than NULL. */
function normalized(value: string): string {
  const number = `CAST(${value} AS NUMERIC)`;
  return `iif(${value} = ${number}, ${number}, iif(typeof(${value}) = 'text', lower(rtrim(${value})), coalesce(${value}, '')))`;
}
