import type { Statement } from "../../../core/sql/values.ts";
import { may, type Principal } from "../../common/principal.ts";
import { schemaStatementOf } from "../../../core/sql_text/temporary_names.ts";
import { accessPlanOf } from "../sessions/statement_plan.ts";

/** Bounds the memory for the names in one transaction. A client must qualify any further names itself. */
const SQL_LENGTH_MAX = 4 * 1024 * 1024;

/**
 * Returns a function for the statements of one batch or transaction. If the client lacks schema permission, it
 * turns a statement such as `DROP TABLE t` into `DROP TABLE temp.t` after the client has created that table. The
 * statement then cannot reach a permanent table, even if the creation failed or was rolled back.
 */
export function temporaryQualifier(
  principal: Principal,
  database: string,
): (statement: Statement) => Statement {
  let names: Set<string | undefined> | undefined;
  let length = 0;
  return (statement) => {
    const { sql } = statement;
    if (!accessPlanOf(sql).changesSchema || may(principal, "schema", database)) return statement;
    const change = schemaStatementOf(sql)!;
    const { verb, type, schema, name, start } = change;
    const other = type === "trigger" ? undefined : change.other?.name;
    const isKnown = schema === undefined && names?.has(verb === "create" ? other : name) === true;
    if ((isKnown || schema === "temp") && (length += sql.length) <= SQL_LENGTH_MAX) {
      (names ??= new Set()).add(name).add(other ?? name);
    }
    return isKnown ? { ...statement, sql: `${sql.slice(0, start)} temp.${sql.slice(start)}` } : statement;
  };
}
