/**
 * Stored procedures: TypeScript functions that `walraft deploy` stores in a database, where they run on the
 * server next to SQLite.
 *
 * @module
 */
export { local, type LocalDatabase } from "./local/local.ts";
export { currentUser } from "./current_user.ts";
export { internal, procedures, reads } from "./procedures.ts";
export { ProcedureError } from "./procedure_error.ts";
export { type InputSchema, withInput } from "./with_input.ts";
export { sql } from "../values/sql_tag.ts";
export type * from "./procedure_types.ts";
