/**
 * The variant of `walraft/procedures` that is bundled into a deployed module. It also contains the entry
 * point that the node uses to call the module. `more_facts.ts` is bundled separately.
 */
export { currentUser } from "./current_user.ts";
export { internal, procedures, reads } from "./procedures.ts";
export { ProcedureError } from "./procedure_error.ts";
export { withInput } from "./with_input.ts";
export { sql } from "../values/sql_tag.ts";
export { answering } from "./module_contract.ts";

/** A stub, so that one file can contain both a module and its tests. */
export function local(): never {
  throw new Error("local() is for tests and cannot run in a deployed module");
}
