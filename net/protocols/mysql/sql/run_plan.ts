/** Decides how a session runs a translated statement. */
import type { StatementText } from "../../../../core/sql_text/statements.ts";
import { type ClientStatement, toSqlite, typeOptions, withTableCheck } from "./client_statement.ts";
import { asksForSchema } from "./information_schema.ts";
import { isLockCall } from "./parameter_sources.ts";
import { settingOf } from "./setting_effects.ts";
import type { ServerFacts } from "./sql_writer.ts";
import { positionOf } from "./top_level.ts";

type Facts = Pick<ServerFacts, "variable">;

export interface RunPlan {
  readonly statement: ClientStatement;
  /** Set if the session has nothing to do for the statement but run it in SQLite. */
  readonly direct: SqlitePlan | undefined;
}

/** What the session sends to SQLite for a statement. */
export interface SqlitePlan {
  readonly statement: ClientStatement;
  /** It fails if SQLite has other definitions of the statement's tables. */
  readonly sql: StatementText;
  readonly queryTimeoutMs: number | undefined;
}

const USES_ROWS = /^(?:SELECT|INSERT|REPLACE|UPDATE|DELETE)$/;

export function runPlanOf(statement: ClientStatement, facts: Facts): RunPlan {
  const direct = isDirect(statement) ? sqlitePlanOf(withSelectLimit(statement, facts), facts) : undefined;
  return { statement, direct };
}

function isDirect(statement: ClientStatement): boolean {
  const { command, keyword, action, text, sources, more, into, locking, overrides } = statement;
  return USES_ROWS.test(command) && (USES_ROWS.test(keyword) || keyword === "WITH") &&
    (action.kind === "sql" || (action.kind === "query" && !asksForSchema(text))) &&
    more.length === 0 && into === undefined && locking === undefined && overrides === undefined &&
    !sources.some(isLockCall);
}

export function sqlitePlanOf(statement: ClientStatement, facts: Facts): SqlitePlan {
  const { kind, text } = statement;
  if (kind === "write" || kind === "call") {
    return { statement, sql: toSqlite(statement, text), queryTimeoutMs: undefined };
  }
  const sql = toSqlite(statement, text, withTableCheck(statement, typeOptions(statement)));
  return { statement, sql, queryTimeoutMs: queryTimeoutOf(facts) };
}

export function queryTimeoutOf(facts: Facts): number | undefined {
  return settingOf(facts, "max_execution_time") as number | undefined;
}

/** Applies `sql_select_limit`, which JDBC drivers use to limit the number of rows. */
export function withSelectLimit(statement: ClientStatement, facts: Facts): ClientStatement {
  const { keyword, kind, text } = statement;
  if (keyword !== "SELECT" && (keyword !== "WITH" || kind !== "read")) return statement;
  const limit = facts.variable("sql_select_limit");
  if (!/^\d{1,15}$/.test(String(limit)) || positionOf("LIMIT", text) >= 0) return statement;
  return { ...statement, text: `${text} LIMIT ${limit}` };
}
