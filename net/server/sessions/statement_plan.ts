/** The decisions that sessions and access checks make from a statement's SQL, on every protocol. */
import { isCall } from "../../../core/sql_text/call_statement.ts";
import { concurrentSwitch } from "../../../core/sql_text/concurrent_pragma.ts";
import {
  callsOneOf,
  keywordOf,
  statementsOf,
  type StatementText,
} from "../../../core/sql_text/statements.ts";
import { hasDqliteSetting, peerOptionsIn } from "../../../core/sql_text/statement_options.ts";
import { schemaStatementOf } from "../../../core/sql_text/temporary_names.ts";
import { PLANNED_LENGTH_MAX, plannedByText } from "./plans.ts";

/** These decisions read only the first words, so they are cheap even for SQL that is too long to be cached. */
interface AccessPlan {
  readonly isCall: boolean;
  /** Whether the statement creates, drops or alters a named object. */
  readonly changesSchema: boolean;
  /**
   * The permission that the statement needs as a write, unless it is a CALL. Changes to rows and to temporary tables
   * need `write`. All others need `schema`, because they may change the schema, bypass its constraints or do
   * maintenance. SQL with several statements is rejected later.
   */
  readonly writeNeeds: "write" | "schema";
  /** How the statement is authorized in a transaction that may write. */
  readonly transactionNeeds: "nothing" | "read" | "write";
}

/** The calls that decide whether a query can run on a reader. */
interface RoutingPlan {
  /** A query that calls a random function needs the writer, because its result could not be revalidated. */
  readonly isRandom: boolean;
  /** Whether the statement calls `last_insert_rowid()` or `changes()`. */
  readonly readsCounters: boolean;
  /** Whether the statement calls `total_changes()`. */
  readonly readsTotal: boolean;
}

const READS_ONLY = /^(?:SELECT|VALUES)$/;
const CHANGES_NOTHING = /^(?:|SAVEPOINT|RELEASE|ROLLBACK)$/;
const CHANGES_ROWS =
  /^(?:|SELECT|VALUES|WITH|INSERT|REPLACE|UPDATE|DELETE|EXPLAIN|PRAGMA|SAVEPOINT|RELEASE|ROLLBACK)$/;
/** Most statements mention none of the functions below. */
const MAY_CALL = /random|uuid|last_insert_rowid|changes/i;
const callsRandom = callsOneOf("random", "randomblob", "uuid", "uuid7");
const callsCounters = callsOneOf("last_insert_rowid", "changes");
const callsTotal = callsOneOf("total_changes");

export const accessPlanOf: (sql: string) => AccessPlan = plannedByText((sql) => {
  const keyword = keywordOf(sql);
  const change = schemaStatementOf(sql);
  const changesOnlyTemporary = change?.schema === "temp" && change.type !== "trigger";
  // The relay reads this option from a comment in the client's SQL.
  const changesRules = hasDqliteSetting({ sql, options: peerOptionsIn(sql) }, "ignore_check_constraints") ||
    concurrentSwitch(sql) !== undefined;
  return {
    isCall: isCall(sql),
    changesSchema: change !== undefined,
    writeNeeds: (CHANGES_ROWS.test(keyword) || changesOnlyTemporary) && !changesRules ? "write" : "schema",
    transactionNeeds: CHANGES_NOTHING.test(keyword) ? "nothing" : READS_ONLY.test(keyword) ? "read" : "write",
  };
});

export const routingPlanOf: (sql: string) => RoutingPlan = plannedByText((sql) => {
  const mayCall = MAY_CALL.test(sql);
  return {
    isRandom: mayCall && callsRandom(sql),
    readsCounters: mayCall && callsCounters(sql),
    readsTotal: mayCall && callsTotal(sql),
  };
});

const firstTwo = plannedByText((sql) => statementsOf(sql).take(2).toArray());

/** Like `statementsOf`, but a short single statement is scanned only the first time. */
export function plannedStatementsOf(sql: string): IteratorObject<StatementText, undefined> {
  const first = sql.length > PLANNED_LENGTH_MAX ? undefined : firstTwo(sql);
  return first !== undefined && first.length < 2 ? first.values() : statementsOf(sql);
}
