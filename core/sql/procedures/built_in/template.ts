import type { BuiltInProcedure } from "./built_in.ts";
import { CACHE } from "./cache.ts";
import { fieldsOf } from "./job_input.ts";
import { JOB_TABLE } from "./job_table.ts";
import { parseStoredFacts } from "./module_facts.ts";
import { MODULE_TABLE } from "./modules.ts";
import { type ModuleTimers, setTimers } from "./timers.ts";
import { KEY_TABLES } from "./writes.ts";

/**
 * Turns a copy of a template into a new database. It removes the template's jobs, cached values and
 * idempotency keys, and schedules the timers as a first deployment would. The leader calls this procedure
 * before the copy becomes visible (see `core/group/branches`). Clients may not call it.
 */
export const INSTANTIATE: BuiltInProcedure = {
  run(tables, input, host) {
    fieldsOf(input, []);
    tables.run(`DELETE FROM ${JOB_TABLE.name}`);
    tables.close(JOB_TABLE);
    CACHE.delete!.run(tables, { keys: "*" }, host);
    for (const { name } of tables.all(KEY_TABLES)) tables.run(`DELETE FROM ${name}`);
    for (const { name, facts } of tables.all(`SELECT name, facts FROM ${MODULE_TABLE.name}`)) {
      setTimers(tables, name as string);
      setTimers(tables, name as string, parseStoredFacts(facts as string).timers as ModuleTimers | undefined);
    }
    return null;
  },
};
