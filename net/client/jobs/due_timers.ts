import type { Database } from "../database.ts";
import type { QueryOptions } from "../values/row_types.ts";
import { callBuiltIn } from "./built_in_call.ts";

interface Timer {
  readonly module: string;
  readonly procedure: string;
  readonly due_ms: number;
}

/** Returns the names of the timers that are due now, as `module.procedure`. */
export async function dueTimers(database: Database, options: QueryOptions): Promise<string[]> {
  const timers = await callBuiltIn<Timer[]>(
    (sql, values) => database.query(sql, values, options),
    "timers.list",
    {},
  );
  return timers.filter(({ due_ms }) => due_ms <= Date.now()).map(({ module, procedure }) =>
    `${module}.${procedure}`
  );
}
