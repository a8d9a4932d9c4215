import type { BuiltInProcedure, SystemTable } from "./built_in.ts";
import { fieldsOf } from "./job_input.ts";

/**
 * Builds the cleanup procedure, which drops empty system tables and returns the names of the remaining
 * tables. The leader calls this procedure; see `core/group/system_tables`.
 */
export function cleanupProcedure(all: readonly SystemTable[]): BuiltInProcedure {
  return {
    summary: "Drops empty `sqlite_walraft_…` tables",
    run(tables, input) {
      fieldsOf(input, []);
      for (const table of all) tables.close(table);
      tables.notifyLeader();
      return all.map(({ name }) => name)
        .filter((name) => tables.all("SELECT 1 FROM sqlite_schema WHERE name = ?", name).length > 0);
    },
  };
}
