import type { Milliseconds } from "../../base/ids.ts";
import type { Database } from "../../pages/database.ts";
import type { WritePath } from "../writes/write_path.ts";

/**
 * Turns a staged copy of a template into a new database. It removes the template's transient state, and then
 * runs VACUUM, because deleted data stays in free pages and in the unused parts of other pages.
 * @param isClean whether the source was already cleaned, so that only its timers need a new schedule
 */
export async function instantiate(
  writes: Pick<WritePath, "runStaged">,
  copy: Database,
  isClean: boolean,
  deadlineMs: Milliseconds,
): Promise<void> {
  const run = (kind: "execute" | "batch", ...statements: string[]) =>
    writes.runStaged(copy, statements.map((sql) => ({ sql, parameters: [] })), deadlineMs, kind);
  await run("batch", "CALL modules.instantiate()");
  if (!isClean) await run("execute", "VACUUM");
}
