import { meansEveryRow } from "../../../../core/sql_text/every_row.ts";
import { MysqlFailure } from "../failure.ts";
import type { ClientStatement } from "../sql/client_statement.ts";
import type { Variables } from "../sql/settings.ts";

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
