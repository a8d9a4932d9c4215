import { type Database, isWalraftError } from "../../client/mod.ts";
import type { CallOptions } from "../../client/values/row_types.ts";
import type { BundledModule } from "./bundle_module.ts";

interface CallRow {
  readonly result: string;
  readonly printed: string | null;
}

/** Calls a procedure of the built-in `modules` module. */
export async function callModules<Result>(
  db: Database,
  procedure: "deploy" | "list" | "show" | "remove",
  input: object,
  options: CallOptions,
  onPrinted?: (printed: string) => void,
): Promise<Result> {
  const reads = procedure === "list" || procedure === "show";
  const values = [JSON.stringify(input)];
  const sql = `CALL modules.${procedure}(?)`;
  const { rows } = reads
    ? await db.query<CallRow>(sql, values, options)
    : await db.execute<CallRow>(sql, values, options);
  const { result, printed } = rows[0]!;
  if (printed) onPrinted?.(printed);
  return JSON.parse(result);
}

/**
 * Returns a function that deploys a module to a given database. The cluster stores a single shared copy of
 * each large module, so the function sends a large module's code only on the first call.
 */
export function deploying<Result>(
  { code, ...module }: BundledModule & { readonly name: string },
  options: CallOptions,
  onWarnings?: (lines: string) => void,
): (db: Database) => Promise<Result> {
  /** Whether the cluster stores the code centrally. Undefined until the first deployment succeeds. */
  let isShared: boolean | undefined;
  return async (db) => {
    if (isShared) {
      try {
        return await callModules(db, "deploy", module, options, onWarnings);
      } catch (error) {
        if (!isWalraftError(error) || error.details.module_code === undefined) throw error;
        isShared = false;
      }
    }
    const result = await callModules<Result>(db, "deploy", { ...module, code }, options, onWarnings);
    isShared ??= true;
    return result;
  };
}
