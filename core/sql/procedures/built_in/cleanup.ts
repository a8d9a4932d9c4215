import type { BuiltInProcedure, SystemTable } from "./built_in.ts";
import { fieldsOf } from "./job_input.ts";

/** Removes tables of walraft's own that have no rows, and says which are left. The leader calls it: see `core/group/system_tables`. */
export function tidying(all: readonly SystemTable[]): BuiltInProcedure {
  return {
    run(tables, input) {
      fieldsOf(input, []);
      for (const table of all) tables.close(table);
      tables.notifyLeader();
      return all.map(({ name }) => name)
        .filter((name) => tables.all("SELECT 1 FROM sqlite_schema WHERE name = ?", name).length > 0);
    },
  };
}
