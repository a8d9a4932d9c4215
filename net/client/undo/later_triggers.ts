/**
 * Checks the triggers that later writes fired. Without the mistake, they might have written something else. The rows do
 * not show that if a trigger did nothing, as when it takes a maximum or sets a flag that is already set.
 */
import { foldCase, tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { tableUsesOf } from "../../../core/sql_text/table_uses.ts";
import type { Counter } from "./counters.ts";
import type { Examination } from "./examination.ts";
import type { Remedy } from "./refusal.ts";
import { current, type RowSteps } from "./row_steps.ts";
import { hasKeyword, ROWID_NAMES, type SchemaObject } from "./schema.ts";
import { joined } from "./sql_parts.ts";
import type { Check, Write } from "./steps.ts";
import {
  namesIn,
  operandAt,
  type Scope,
  scopeOfCondition,
  scopeOfInsert,
  scopesOfReads,
} from "./trigger_scope.ts";
import {
  fixedColumns,
  isWord,
  nameAt,
  placeOf,
  type Tokens,
  type Trigger,
  type TriggerStatement,
  updateOf,
} from "./trigger_text.ts";
import type { TriggerPlan } from "./triggers.ts";

export interface TriggerSearch {
  readonly examination: Examination;
  readonly objects: readonly SchemaObject[];
  readonly triggers: TriggerPlan;
  readonly counters: readonly Counter[];
  /** The lowercase names of the tables that the user chose to restore regardless. */
  readonly restored: readonly string[];
}

/** Rows whose changes a statement could have met. */
interface Exposure {
  readonly scope: Scope;
  /** Alternative conditions on the changed row `u`. */
  readonly conditions: readonly string[];
}

const CLOCK = /^(?:now|current_timestamp|unixepoch)$/;

/** Rejects the rows that a trigger could reach when a later write fired it, and adds those triggers to the examination. */
export function laterTriggerChecks(search: TriggerSearch, steps: RowSteps): Check[] {
  const { triggers: { all, derived, maintained }, restored } = search;
  return all.flatMap((trigger) =>
    trigger.statements.flatMap((statement): Check[] => {
      const [table] = statement.targets;
      if (table === undefined || maintained.has(table) || restored.includes(table)) return [];
      const options = derived.has(table) ? ["leave", "restore"] as const : ["restore"] as const;
      const remedies = options.map((option): Remedy => ({ option, table }));
      const problem = `later writes fired the trigger ${trigger.object.name}, ` +
        `whose effect on ${table} may depend on rows that the undo changes`;
      return [
        ...writtenRows(search, trigger, statement, steps),
        ...readRows(search, trigger, statement, steps),
      ]
        .filter(({ conditions }) => conditions.length > 0)
        .map(({ scope, conditions }) => {
          const isReached = wasReached(search, trigger, scope, steps, remedies);
          return { ...steps.check(`${joined(conditions, "OR")} AND ${isReached}`, problem), remedies };
        });
    })
  );
}

/** Returns the condition that a later write fired the trigger with the row `u` in its scope. */
function wasReached(
  { examination, objects, triggers }: TriggerSearch,
  trigger: Trigger,
  scope: Scope,
  steps: RowSteps,
  remedies: readonly Remedy[],
): string {
  const isView = (table: string): boolean =>
    objects.some(({ type, name }) => type === "view" && foldCase(name) === table);
  // The log has no changes for a view, so the triggers that write to views stand in for it.
  const sources = isView(trigger.table)
    ? triggers.all.filter(({ table, statements }) =>
      !isView(table) && statements.some(({ targets }) => targets.some(isView))
    )
    : [trigger];
  const columns = isView(trigger.table) ? [] : steps.rows.columns.filter((name) => scope.has(foldCase(name)));
  const operands = columns.map((name) => scope.get(foldCase(name))!);
  const matches = sources.flatMap(({ table, event, columns: listed }) => {
    const firings = examination.watchFirings({ table, event, columns: listed, operands, remedies });
    return (["old", "new"] as const).map((side) =>
      firings.includes(columns.map((name) => steps[side](name)))
    );
  });
  return joined(["0", ...matches], "OR");
}

function writtenRows(
  { objects, counters }: TriggerSearch,
  trigger: Trigger,
  statement: TriggerStatement,
  steps: RowSteps,
): Exposure[] {
  const { tokens, targets: [table] } = statement;
  if (table !== foldCase(steps.rows.table)) return [];
  if (isOwnRowUpdate(trigger, statement, steps)) return rowsChangedBack(trigger, statement, steps);
  if (!isWord(tokens[0], "update") && !isWord(tokens[0], "delete")) {
    const toleratesConflicts = tokens.some(({ text }) => /^(?:ignore|replace|conflict)$/i.test(text)) ||
      objects.some((each) => each.name === steps.rows.table && hasKeyword(each, "conflict"));
    if (!toleratesConflicts) return [];
    const conditions = changes(steps, steps.rows.columns.map(foldCase));
    return [{ scope: scopeOfInsert(tokens, steps.rows.facts), conditions }];
  }
  const where = placeOf(tokens, "where") < 0 ? [] : tokens.slice(placeOf(tokens, "where") + 1);
  const scope = scopeOfCondition(table, where);
  const guards = namesIn([...trigger.when, ...where]);
  const assignments = updateOf(statement)?.assignments ?? [];
  const counterOf = (column: string): Counter | undefined =>
    counters.find((each) => each.rows === steps && each.column === column);
  // An unconditional addition has the same effect on any value but NULL, which hides it.
  const added = assignments.filter(({ column, value }) =>
    !guards.includes(column) && isAddition(column, value)
  )
    .map(({ column }) => column);
  const nulled = [...steps.rows.nulledColumns].filter((name) => added.includes(foldCase(name)));
  // A counter with another form, such as one that stops at zero, is certain if it followed its sum.
  const counted = assignments.filter(({ column, value }) =>
    !added.includes(column) && namesIn(value).some((name) => name === column || name === "select")
  ).flatMap(({ column }) => counterOf(column) ?? []);
  const exempt = [...added, ...counted.map(({ column }) => column)];
  const onlyAdds = assignments.length > 0 && added.length === assignments.length;
  const ops = !onlyAdds ? undefined : added.every(counterOf) ? [] : ["delete"] as const;
  const conditions = [
    ...changes(steps, [...guards, ...namesIn(tokens)].filter((name) => !exempt.includes(name)), ops),
    ...nulled.map((name) => `${steps.reverts([name])} AND ${steps.exists(`${current(name)} IS NULL`)}`),
    ...counted.flatMap(({ column, isCertain }) =>
      changes(steps, [column], []).map((reverts) => `${reverts} AND NOT ${isCertain}`)
    ),
  ];
  return [{ scope, conditions }];
}

/** Other checks see from a row that its own trigger fired again, unless later writes changed the row back. */
function rowsChangedBack(trigger: Trigger, statement: TriggerStatement, steps: RowSteps): Exposure[] {
  const { keys, isKeyless } = steps.rows;
  const listed = firingColumns(trigger, steps);
  // A timestamp or a version number shows each firing, so the usual triggers need no examination.
  const showsFirings = updateOf(statement)!.assignments.some(({ column, value }) =>
    isAddition(column, value) || namesIn(value).some((name) => CLOCK.test(name))
  );
  if (listed.length === 0 || showsFirings || isKeyless) return [];
  const scope = new Map(keys.map(foldCase).map((name) => [name, { side: "new", name } as const]));
  const named = [...trigger.when, ...statement.tokens].map((_, at, tokens) => nameAt(tokens, at));
  const isUnchanged = steps.exists(steps.isAs("new", listed));
  return [{ scope, conditions: changes(steps, named, []).map((reverts) => `${reverts} AND ${isUnchanged}`) }];
}

/** Returns the columns whose update fires a trigger. */
function firingColumns({ event, columns }: Trigger, { rows }: RowSteps): string[] {
  return event === "UPDATE" ? rows.columns.filter((name) => columns?.includes(foldCase(name)) ?? true) : [];
}

/**
 * Returns the rows that a statement reads to keep a table consistent. A value that it only copies from a third table,
 * such as a price, counts as read by the later write, and is not repaired.
 */
function readRows(
  { objects, triggers: { derived, reduced }, counters }: TriggerSearch,
  trigger: Trigger,
  statement: TriggerStatement,
  steps: RowSteps,
): Exposure[] {
  const table = foldCase(steps.rows.table);
  const target = statement.targets[0]!;
  const isMaintained = target === trigger.table
    ? derived.has(target) || (reduced.has(trigger) && !isOwnRowUpdate(trigger, statement, steps))
    : derived.has(target) || table === target || table === trigger.table;
  if (!isMaintained) return [];
  // The counters and `derivedValueSteps` compare these aggregates with the undo's result.
  const compared = (updateOf(statement)?.assignments ?? []).filter(({ column, value }) =>
    table === trigger.table && reduced.has(trigger) &&
    !namesIn(value.slice(0, value.findIndex(isSelect))).includes(column) &&
    (target !== table || counters.some((each) => each.table === target && each.column === column))
  ).flatMap(({ value }) => value);
  const others = statement.tokens.filter((token) => !compared.includes(token));
  const queries = [trigger.when, others, ...viewsIn(objects, [...trigger.when, ...statement.tokens])];
  return queries.filter((tokens) => tablesReadBy(tokens).includes(table)).flatMap((tokens) => {
    const readsAll = tokens.some((token, at) => isSelect(token) && isWord(tokens[at + 1], "*"));
    const conditions = changes(steps, readsAll ? steps.rows.columns.map(foldCase) : namesIn(tokens));
    return scopesOfReads(table, tokens).map((scope) => ({ scope, conditions }));
  });
}

function tablesReadBy(tokens: Tokens): string[] {
  const uses = [...tableUsesOf(tokens.map(({ text }) => text).join(" "))];
  return uses.filter(({ action }) => action === "read").map(({ name }) => name);
}

/** Returns the definitions of the views that SQL reads, directly or through other views. */
function viewsIn(objects: readonly SchemaObject[], tokens: Tokens): Tokens[] {
  const views: Tokens[] = [];
  const names = new Set(tablesReadBy(tokens));
  // The loop also visits the names that it adds.
  for (const wanted of names) {
    const view = objects.find(({ type, name }) => type === "view" && foldCase(name) === wanted);
    if (view === undefined) continue;
    views.push([...tokensOf(view.sql)]);
    for (const name of tablesReadBy(views.at(-1)!)) names.add(name);
  }
  return views;
}

/**
 * Returns the conditions that the undo reverses an insert or a delete, or reverts one of the columns. It omits those
 * that no row meets.
 */
function changes(
  steps: RowSteps,
  columns: readonly string[],
  ops: readonly ("insert" | "delete")[] = ["insert", "delete"],
): string[] {
  const { counts, updatedColumns } = steps.rows;
  const updated = [...updatedColumns].filter((name) => columns.includes(foldCase(name)));
  return [
    ...ops.filter((op) => counts[op === "insert" ? "inserted" : "deleted"] > 0).map((op) => `u.op = '${op}'`),
    ...updated.length > 0 ? [steps.reverts(updated)] : [],
  ];
}

function isSelect(token: Tokens[number]): boolean {
  return isWord(token, "select");
}

/** Whether a value is the column, or zero in place of NULL, plus or minus an amount that does not depend on it. */
function isAddition(column: string, value: Tokens): boolean {
  const words = namesIn(value).map((word) => word === column ? "@" : word).join(" ");
  return /^(?:(?:\S+ \. )?@|(?:coalesce|ifnull) \( @ , 0 \)) [+-] [^@]*$/.test(words);
}

/** Whether a statement updates only the row for which its trigger fired. */
function isOwnRowUpdate(
  trigger: Trigger,
  statement: TriggerStatement,
  { rows: { facts } }: RowSteps,
): boolean {
  const update = updateOf(statement);
  if (update?.table !== trigger.table || update.table !== foldCase(facts.table)) return false;
  const scope = scopeOfCondition(update.table, update.where);
  const keys = [...ROWID_NAMES.map((name) => [name]), ...facts.uniqueKeys.map(({ columns }) => columns)];
  return keys.some((key) => key.map(foldCase).every((name) => scope.get(name)?.name === name));
}

export interface RewrittenCells {
  /** Must run before the counters change the temporary table. */
  readonly before: readonly Write[];
  /** For each such column, the condition that a trigger set it again in the row `u`. */
  readonly conditions: ReadonlyMap<string, string>;
}

/**
 * Finds the flags and timestamps that a row's own trigger set again, possibly to the same value. That needs no
 * examination, because the row shows that it was updated.
 */
export function rewrittenCells(triggers: readonly Trigger[], steps: RowSteps): RewrittenCells {
  const { temporary, columns, updatedColumns } = steps.rows;
  const firings: { name: string; fired: string }[] = [];
  for (const trigger of triggers) {
    const listed = firingColumns(trigger, steps);
    for (const statement of trigger.statements) {
      if (listed.length === 0 || !isOwnRowUpdate(trigger, statement, steps)) continue;
      const guards = [trigger.when, updateOf(statement)!.where].map((each) => withoutEntry(each, steps));
      const fired = `NOT ${steps.isAs("new", listed)} AND ${guards.join(" AND ")}`;
      // `derivedValueSteps` checks the values that depend on columns.
      const fixed = fixedColumns(statement, columns);
      for (const name of updatedColumns) if (fixed.includes(foldCase(name))) firings.push({ name, fired });
    }
  }
  const before: Write[] = [];
  const conditions = new Map<string, string>();
  for (const [name, own] of Map.groupBy(firings, ({ name }) => name)) {
    const table = `${temporary}_rewritten_${before.length}`;
    const fired = joined(own.map((each) => each.fired), "OR");
    before.push({
      sql: `CREATE TABLE ${table} AS SELECT u.rowid FROM ${temporary} u WHERE ${steps.exists(fired)}`,
    });
    conditions.set(name, `u.rowid IN ${table}`);
  }
  return { before, conditions };
}

/**
 * Returns a condition as a trigger would have seen it without the entry, when later writes updated the row `t`. It is
 * true if it has a subquery, or names a row's value that is not recorded.
 */
function withoutEntry(tokens: Tokens, steps: RowSteps): string {
  let sql = "";
  for (let at = 0; at < tokens.length; at++) {
    const token = tokens[at]!;
    if (at > 0 && token.start > tokens[at - 1]!.end) sql += " ";
    const operand = operandAt(tokens, at);
    const isQualified = isWord(tokens[at + 1], ".");
    const name = isQualified ? nameAt(tokens, at += 2) : token.text.startsWith("'") ? "" : nameAt(tokens, at);
    const column = isWord(tokens[at + 1], "(")
      ? undefined
      : steps.rows.columns.find((each) => foldCase(each) === name);
    if (column !== undefined) sql += operand?.side === "old" ? steps.old(column) : steps.result(column);
    else if (ROWID_NAMES.includes(name)) sql += current(name);
    else if (isQualified || isSelect(token)) return "1";
    else sql += token.text;
  }
  return `(${sql || "1"})`;
}
