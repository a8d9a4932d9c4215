import { callText } from "../../core/sql_text/call_statement.ts";
import type { WriteJob } from "../../core/sql/writer/writer_session.ts";
import type { SqlDatabase } from "./sql_database.ts";

/** @param code a module in the format that `moduleText` returns */
export function deployModule(database: SqlDatabase, name: string, code: string): unknown {
  const { rows } = database.execute("CALL modules.deploy(?)", [JSON.stringify({ name, hash: code, code })]);
  return JSON.parse(rows![0]![0] as string);
}

export function callModule(
  database: SqlDatabase,
  name: string,
  input: unknown = null,
  options: Partial<WriteJob> = {},
): { readonly result: unknown; readonly printed: string | null } {
  const [module = "", procedure = ""] = name.split(".");
  const { rows } = database.execute(callText(module, procedure), [JSON.stringify(input)], options);
  const [result, printed] = rows![0] as [string, string | null];
  return { result: JSON.parse(result), printed };
}
