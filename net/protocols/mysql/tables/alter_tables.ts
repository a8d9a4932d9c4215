/** Alters existing tables, planning the SQLite statements from each table's stored definition. */
import { NodeError } from "../../../../core/base/errors.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import { REDEFINE_TABLE } from "../../../../core/sql_text/schema_statements.ts";
import { unquote } from "../../../../core/sql_text/sql_tokens.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { MysqlFailure } from "../failure.ts";
import { failureOf } from "../failure_codes.ts";
import type { ClientStatement } from "../sql/client_statement.ts";
import {
  columnNameOf,
  type PlannedStatement,
  planOf,
  type TableState,
} from "../sql/definition/alter_plan.ts";
import { withColumnNames } from "../sql/definition/column_renames.ts";
import { constraintRenames } from "../sql/definition/constraint_renames.ts";
import { definitionTokens, isSame } from "../sql/definition/definition_tokens.ts";
import { eventOf, GUARD } from "../../../../core/sql_text/mysql_triggers.ts";
import { guardedTimestamps } from "../sql/definition/trigger_guards.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import { noteOf } from "../sql/definition/notes.ts";
import { cannotDrop } from "../sql/definition/table_draft.ts";
import type { TableAlteration, TableChange } from "../sql/definition/table_change.ts";
import { duplicateSearches, requireUniqueKeys } from "./added_keys.ts";
import { onTemporary, type Run } from "./alter_temporary.ts";
import { DEPENDENTS, withDependents, withoutDependents } from "./dependents.ts";
import type { ChangedTable } from "./retranslation.ts";
import { atomically } from "./schema_transaction.ts";
import type { ServerFacts } from "../sql/translate.ts";
import { FAILING_CALL } from "../sql/expressions/guards.ts";
import { tableText } from "../sql/definition/table_text.ts";

const STATE = `SELECT s.type, s.name, s.sql, i."unique",
    (SELECT json_group_array(name) FROM pragma_index_info(s.name)) AS columns
  FROM sqlite_schema s LEFT JOIN pragma_index_list(?1) i ON i.name = s.name
  WHERE s.tbl_name = ?1 COLLATE NOCASE ORDER BY s.rowid`;
const NULL_FOUND = 1048;

/**
 * Applies all alterations in one transaction.
 * @param session must not have an open transaction, unless the table is temporary
 * @param client the state of the connection. If `foreign_key_checks` is off, a new foreign key may refer to a missing
 * table, which a dump may create later.
 * @throws NodeError, MysqlFailure
 */
export async function alterTables(
  session: Session,
  { alterations, isTemporary }: Pick<ClientStatement, "alterations" | "isTemporary">,
  database: string,
  signal: CancelSignal,
  client: ServerFacts,
): Promise<void> {
  const isChecked = client.variable("foreign_key_checks") !== 0;
  await atomically(session, database, signal, client, async (run, retranslation) => {
    const runOnTable = isTemporary ? onTemporary(run, [STATE, TRIGGERS, DEPENDENTS]) : run;
    const changed: ChangedTable[] = [];
    const tables = alterations.flatMap(({ table }) => table ?? []);
    if (!isTemporary) await retranslation.remember(tables);
    const mayRename = !isTemporary &&
      alterations.some(({ changes }) => changes.some(({ kind }) => /^(?:rename|change) /.test(kind)));
    const inexact = mayRename ? await retranslation.inexactViews(tables) : [];
    for (const [at, alteration] of alterations.entries()) {
      const isSwapped = alterations.slice(at + 1).flatMap(({ changes }) => changes).some((change) =>
        change.kind === "rename table" && isSame(change.to, alteration.table ?? "")
      );
      const converts = alteration.changes.some(({ kind }) => kind === "convert");
      const columns = new Map(
        alteration.changes.flatMap((change) =>
          change.kind === "change column" ? [[columnNameOf(change.column), change.name] as const] : []
        ),
      );
      const former = !isTemporary && (converts || columns.size > 0)
        ? await retranslation.formerTypes(alteration.table!)
        : undefined;
      const name = await alterTable(runOnTable, alteration, database, isChecked, isSwapped);
      if (name === undefined || isTemporary || alteration.changes.length === 0) continue;
      const retyped = former === undefined
        ? []
        : await retranslation.ofExpressions(name, former, columns, converts);
      if (former !== undefined || alteration.changes.some(({ kind }) => kind === "add column")) {
        await requireComputable(run, await stateOf(run, name, database));
      }
      const isNew = alteration.changes.some(({ kind }) => kind === "rename table");
      const renames = isNew ? constraintRenames(await stateOf(run, name, database), alteration.table!) : [];
      for (const statement of renames) await runPlanned(run, statement);
      changed.push({ name, isNew, retyped, newColumns: alteration.changes.flatMap(newColumnOf) });
    }
    await retranslation.restore(inexact);
    await retranslation.ofDependents(changed);
  }).catch((error) => {
    throw withCopyAdvice(error, alterations.map(({ table }) => table).join(" and "));
  });
}

/** Evaluates the guards of virtual columns for the stored rows, which a failing guard would make unreadable. */
async function requireComputable(run: Run, { name, sql }: TableState): Promise<void> {
  if (!sql.includes(FAILING_CALL)) return;
  const counts = tableText(sql).columns
    .filter(({ parts }) =>
      parts.some(({ kind, text }) =>
        kind === "GENERATED" && text.includes(FAILING_CALL) && !/\bSTORED\s*$/i.test(text)
      )
    )
    .map((column) => `count(${quoteName(column.name)})`);
  if (counts.length > 0) await run(`SELECT ${counts.join(", ")} FROM main.${quoteName(name)}`);
}

/** Returns the name that a change gives to a new or renamed column. */
function newColumnOf(change: TableChange): string[] {
  if (change.kind === "rename column") return isSame(change.name, change.to) ? [] : [change.to];
  if (change.kind !== "add column" && change.kind !== "change column") return [];
  const name = columnNameOf(change.column);
  return change.kind === "change column" && isSame(change.name, name) ? [] : [name];
}

/**
 * @param isSwapped whether another table takes this one's name later in the statement. Views and triggers then stay with
 * the name, as after `RENAME TABLE t TO old, new TO t`.
 * @returns the table's new name, or undefined if there is no table to alter
 */
async function alterTable(
  run: Run,
  { table: named, changes, foldsKeys }: TableAlteration,
  database: string,
  isChecked: boolean,
  isSwapped: boolean,
): Promise<string | undefined> {
  const table = named ?? await tableOfKey(run, changes[0]!);
  if (table === undefined) return undefined;
  if (changes.some((change) => change.kind === "convert values" && change.isEarly)) {
    // A check that the statement drops must not reject the converted values.
    const drops = changes.filter((change) => change.kind === "drop constraint");
    for (const statement of planOf(await stateOf(run, table, database), drops)) {
      await runPlanned(run, statement);
    }
    changes = changes.filter(({ kind }) => kind !== "drop constraint");
  }
  const state = await stateOf(run, table, database);
  const renamed = withColumnNames(state, changes);
  const newColumns = changes.flatMap(newColumnOf);
  const reusesName = changes.some((change) =>
    (change.kind === "change column" || change.kind === "rename column") &&
    newColumns.some((name) => isSame(name, change.name))
  );
  for (const sql of renamed.statements) {
    await (reusesName ? withoutDependents : withDependents)(run, () => run(sql));
  }
  const present = renamed.statements.length === 0 ? state : await stateOf(run, table, database);
  for (const change of changes) {
    if (change.kind === "add constraint" && isChecked) await requireReferencedTable(run, change.text);
  }
  const searches = foldsKeys ? await duplicateSearches(run, present) : undefined;
  const name = changes.findLast((change) => change.kind === "rename table")?.to ?? table;
  const conversions = changes.filter((change) => change.kind === "convert values");
  for (const statement of planOf(present, renamed.changes)) {
    const work = (): Promise<void> => runPlanned(run, statement);
    const redefines = statement.sql === REDEFINE_TABLE;
    for (const each of conversions) {
      if (redefines && each.isEarly) await convertValues(run, table, each, isChecked);
    }
    if (statement.renamesTable) {
      await (isSwapped ? withoutDependents : withDependents)(run, work, { from: table, to: name });
    } else if (redefines && changes.some(({ kind }) => kind === "drop column")) {
      await withDependents(run, work);
    } else await work();
  }
  for (const each of conversions) if (!each.isEarly) await convertValues(run, name, each, isChecked);
  const counter = changes.filter(({ kind }) => kind === "count from");
  if (counter.length > 0 && conversions.length > 0) {
    // The conversions may have raised the highest id.
    for (const statement of planOf(await stateOf(run, name, database), counter)) {
      await runPlanned(run, statement);
    }
  }
  if (searches !== undefined) await requireUniqueKeys(run, await stateOf(run, name, database), searches);
  if (state.triggers.length > 0) await restoreGuards(run, name);
  return name;
}

/**
 * Updates the values that need conversion. Triggers are temporarily dropped, because ALTER TABLE must not
 * fire them.
 */
async function convertValues(
  run: Run,
  table: string,
  { column, value }: { readonly column: string; readonly value: string },
  isChecked: boolean,
): Promise<void> {
  const [own, name] = [quoteName(table), quoteName(column)];
  const where = `WHERE (${value}) IS NOT ${name} COLLATE BINARY`;
  if ((await run(`SELECT 1 FROM ${own} ${where} LIMIT 1`)).length === 0) return;
  const [cleared] = isChecked ? await run(CLEARED_BY_UPDATE, [table, column]) : [];
  if (cleared !== undefined) {
    const message = `Cannot change column '${column}': used in a foreign key constraint of table '${
      cleared[0]
    }'`;
    throw new MysqlFailure(1833, "HY000", message);
  }
  const triggers = await run(TRIGGERS, [table]);
  for (const [trigger] of triggers) await run(`DROP TRIGGER ${quoteName(String(trigger))}`);
  await run(`UPDATE ${own} SET ${name} = ${value} ${where}`);
  for (const [, sql] of triggers) await run(String(sql));
}

/** Finds a table whose references to the column would be lost if its values were updated. */
const CLEARED_BY_UPDATE = `SELECT s.name FROM sqlite_schema s JOIN pragma_foreign_key_list(s.name) f
  WHERE s.type = 'table' AND s.sql LIKE 'CREATE TABLE%REFERENCES%' AND f."table" = ?1 COLLATE NOCASE
    AND f."to" = ?2 COLLATE NOCASE AND f.on_update IN ('SET NULL', 'SET DEFAULT') LIMIT 1`;

const TRIGGERS =
  "SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ?1 COLLATE NOCASE ORDER BY rowid";

/** Adds guards to the timestamp triggers that the plan created, if the table's other triggers rely on guards. */
async function restoreGuards(run: Run, table: string): Promise<void> {
  const triggers = (await run(TRIGGERS, [table])).map(([name, sql]) => ({
    name: String(name),
    sql: String(sql),
  }));
  if (
    !triggers.some(({ sql }) =>
      (eventOf(sql) === "UPDATE" && sql.includes(GUARD)) || noteOf(sql)?.assigns?.length
    )
  ) return;
  for (const sql of guardedTimestamps(triggers)) await run(sql);
}

const KEY_OWNERS = `SELECT tbl_name, name = ?1 COLLATE NOCASE FROM sqlite_schema
  WHERE type = 'index' AND name COLLATE NOCASE IN (?1, tbl_name || '.' || ?1) ORDER BY 2 DESC, 1`;

/** Finds the table for DROP INDEX without ON. Returns undefined if there is nothing to drop. */
async function tableOfKey(run: Run, change: TableChange): Promise<string | undefined> {
  if (change.kind !== "drop key") return undefined;
  const [first, second] = await run(KEY_OWNERS, [change.name]);
  if (first === undefined && !change.isConditional) throw cannotDrop(change.name);
  if (second === undefined || first![1] === 1) return first && String(first[0]);
  throw new MysqlFailure(
    1052,
    "23000",
    `Tables ${first![0]} and ${
      second[0]
    } both have an index ${change.name}; use DROP INDEX ${change.name} ON table`,
  );
}

/** Checks that the referenced table exists, because SQLite would otherwise reject every row inserted afterward. */
async function requireReferencedTable(run: Run, constraint: string): Promise<void> {
  const tokens = definitionTokens(constraint);
  const at = tokens.findIndex(({ word }) => word === "REFERENCES");
  if (at < 0) return;
  const name = unquote(tokens[at + 1]?.text ?? "");
  const sql = "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?1 COLLATE NOCASE";
  if ((await run(sql, [name])).length > 0) return;
  throw new MysqlFailure(1824, "HY000", `Failed to open the referenced table '${name}'`);
}

async function stateOf(run: Run, table: string, database: string): Promise<TableState> {
  const rows = await run(STATE, [table]);
  const own = rows.find(([type]) => type === "table");
  if (own === undefined) {
    if (rows.some(([type]) => type === "view")) {
      throw new MysqlFailure(1347, "HY000", `'${database}.${table}' is not BASE TABLE`);
    }
    throw new MysqlFailure(1146, "42S02", `Table '${database}.${table}' doesn't exist`);
  }
  return {
    name: String(own[1]),
    sql: String(own[2]),
    indexes: rows.filter(([type]) => type === "index").map(([, name, sql, isUnique, columns]) => ({
      name: String(name),
      sql: sql === null ? undefined : String(sql),
      isUnique: isUnique === 1,
      columns: JSON.parse(String(columns)),
    })),
    triggers: rows.filter(([type]) => type === "trigger").map(([, name]) => String(name)),
  };
}

async function runPlanned(run: Run, { sql, parameters }: PlannedStatement): Promise<void> {
  try {
    await run(sql, parameters);
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    const failure = failureOf(error);
    if (failure.number !== NULL_FOUND) throw error;
    throw new MysqlFailure(1138, "22004", `Invalid use of NULL value: ${failure.message}`);
  }
}

/**
 * Adds advice to the error for a table that is too large to copy in one transaction. The error may not occur
 * until the commit, because pages count toward the limit only when they are written.
 */
function withCopyAdvice(error: unknown, table: string): unknown {
  if (!(error instanceof NodeError) || error.code !== "transaction_too_large") return error;
  const reason = `the copy is too large (${error.message})`;
  return new MysqlFailure(
    1197,
    "HY000",
    `Cannot alter ${table}: its rows must be copied, and ${reason}; create a new table, copy the rows in batches with ` +
      "INSERT … SELECT … WHERE, then run RENAME TABLE",
  );
}
