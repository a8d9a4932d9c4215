import { meansEveryRow } from "../../../../core/sql_text/every_row.ts";
import { MysqlFailure } from "../failure.ts";
import type { ClientStatement } from "../sql/client_statement.ts";
import type { Variables } from "../sql/settings.ts";
import { positionOf } from "../sql/top_level.ts";

/** Enforces the client's `--safe-updates` option. */
export function requireSafeUpdate({ text, write }: ClientStatement, variables: Variables): void {
  if (variables.get("sql_safe_updates") !== 1) return;
  if (!(write?.isUnfiltered ?? meansEveryRow(text))) return;
  throw new MysqlFailure(
    1175,
    "HY000",
    "You are using safe update mode and you tried to update a table without a WHERE; add WHERE true to affect every row",
  );
}

/** Applies `sql_select_limit`, which JDBC drivers use to limit the number of rows. */
export function withSelectLimit(statement: ClientStatement, variables: Variables): ClientStatement {
  const { keyword, kind, text } = statement;
  const isQuery = keyword === "SELECT" || (keyword === "WITH" && kind === "read");
  const limit = variables.get("sql_select_limit");
  if (!isQuery || !/^\d{1,15}$/.test(String(limit)) || positionOf("LIMIT", text) >= 0) {
    return statement;
  }
  return { ...statement, text: `${text} LIMIT ${limit}` };
}
