/** Selects the jobs that `jobs.list`, `jobs.retry` and `jobs.remove` apply to. */
import { LIMITS } from "../../../base/limits.ts";
import type { OwnRow, SystemTables } from "./built_in.ts";
import { type Fields, numberOf, parseId, wrong } from "./job_input.ts";
import { JOB_TABLE, prioritiesOf, scopeOf } from "./job_table.ts";

const { name: TABLE } = JOB_TABLE;

const LISTED_DEFAULT = 100;

/**
 * Applies `change` to a single job or to the jobs that match a pattern. The number of jobs per call is
 * limited; `has_more` means that more jobs may match.
 */
export function changeEach(tables: SystemTables, fields: Fields, change: (id: number) => number): unknown {
  if (fields.names === undefined || (fields.id ?? null) !== null) {
    return { count: matchesById(tables, fields) ? change(parseId(fields)) : 0, has_more: false };
  }
  const ids = listed(tables, { ...fields, count: LIMITS.jobsPerCallMax }).map(({ id }) => Number(id));
  for (const id of ids) change(id);
  return { count: ids.length, has_more: ids.length === LIMITS.jobsPerCallMax };
}

/** Whether the job with the given `id` exists and also matches `names` and `state`. */
export function matchesById(tables: SystemTables, fields: Fields): boolean {
  const id = parseId(fields);
  const { value } = scopeOf(fields.names ?? "*");
  const matches =
    `SELECT 1 FROM ${TABLE} WHERE id = ?1 AND ?2 IN ('*', name, topic) AND (?3 IS NULL OR state = ?3)`;
  return tables.all(matches, id, value, stateOf(fields)).length > 0;
}

function stateOf({ state = null }: Fields): string | null {
  if (state === null || state === "waiting" || state === "running" || state === "failed") return state;
  throw wrong("state", `is ${JSON.stringify(state)}, but must be waiting, running or failed`);
}

export function listed(tables: SystemTables, fields: Fields): readonly OwnRow[] {
  const { names = "*" } = fields;
  const state = stateOf(fields);
  const { value, queries } = scopeOf(names);
  const count = numberOf(fields, "count", LISTED_DEFAULT, 1, LIMITS.jobsPerCallMax);
  const after = numberOf(fields, "after", 0, 0);
  if (state === "failed") {
    return [...prioritiesOf(tables, { value, queries })]
      .flatMap((priority) => tables.all(queries.failed, value, priority, after, count))
      .sort((a, b) => Number(a.id) - Number(b.id)).slice(0, count);
  }
  return tables.all(queries.all, value, after, count, state);
}
