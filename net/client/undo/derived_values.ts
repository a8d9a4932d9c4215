/**
 * Checks the values that suspended triggers derive from other values. The undo restores those as they were before the
 * entry, which is wrong if a later write changed another of their inputs.
 */
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import type { Counter } from "./counters.ts";
import type { Remedy } from "./refusal.ts";
import type { RowSteps } from "./row_steps.ts";
import { joined } from "./sql_parts.ts";
import type { Check, Phases } from "./steps.ts";
import {
  fixedColumns,
  isWord,
  nameAt,
  type Trigger,
  TriggerRows,
  type TriggerStatement,
  updateOf,
} from "./trigger_text.ts";
import type { TriggerPlan } from "./triggers.ts";

/** Matches a comparison such as `old.title <> new.title`, with one token on each line. */
const CHANGE_TEST = /^(?:old|new)\n\.\n(.+)\n(?:(?:<\n>|!|=|is|not|distinct|from)\n)+(?:old|new)\n\.\n\1$/gm;

/** @param restored the lowercase names of the tables that the user chose to restore regardless */
export function derivedValueSteps(
  { reduced, maintained }: TriggerPlan,
  groups: readonly RowSteps[],
  counters: readonly Counter[],
  restored: readonly string[],
): Phases {
  const [before, after]: [Check[][], Check[][]] = [[], []];
  for (const trigger of reduced.keys()) {
    for (const statement of trigger.statements) {
      const [target] = statement.targets;
      if (target === undefined || maintained.has(target) || restored.includes(target)) continue;
      const counted = counters.filter(({ table }) => table === target).map(({ column }) => column);
      const assignments = updateOf(statement)?.assignments ?? [];
      const onlyCounts = assignments.length > 0 &&
        assignments.every(({ column }) => counted.includes(column));
      for (const steps of groups.filter(({ rows }) => foldCase(rows.table) === trigger.table)) {
        if (!onlyCounts) before.push(changedInputs(trigger, statement, steps, counters));
        after.push(staleAggregates(trigger, statement, steps, counted));
        if (mayHaveWritten(statement, groups, counted)) after.push(unrestoredSources(trigger, target, steps));
      }
    }
  }
  return { before: before.flat(), after: after.flat() };
}

/** Whether the entry has changes that the statement may have made, other than to counters. */
function mayHaveWritten(
  statement: TriggerStatement,
  groups: readonly RowSteps[],
  counted: readonly string[],
): boolean {
  const assigned = updateOf(statement)?.assignments.map(({ column }) => column)
    .filter((column) => !counted.includes(column));
  return groups.some(({ rows: { table, counts, updatedColumns } }) => {
    if (foldCase(table) !== statement.targets[0]) return false;
    const updated = Array.from(updatedColumns, foldCase);
    return assigned?.some((column) => counts.deleted > 0 || updated.includes(column)) ?? true;
  });
}

/** Rejects a row that the undo leaves out, because what the trigger wrote for that row would still be reverted. */
function unrestoredSources(trigger: Trigger, target: string, steps: RowSteps): Check[] {
  const { event, table, object } = trigger;
  // An update trigger that writes its own table normally sets a column of the same row, which is left out with it.
  if (event === "INSERT" || (event === "UPDATE" && target === table)) return [];
  const problem = `the trigger ${object.name} changed ${target} for rows that are not restored`;
  const check = steps.check(`op = '${event === "DELETE" ? "omitted" : "skipped"}'`, problem);
  return [{ ...check, remedies: remediesFor(trigger, target) }];
}

/** Rejects a row in which the undo reverts one of a statement's inputs, and a later write fired the trigger again. */
function changedInputs(
  trigger: Trigger,
  statement: TriggerStatement,
  steps: RowSteps,
  counters: readonly Counter[],
): Check[] {
  if (trigger.event !== "UPDATE") return [];
  const { tokens, targets: [target] } = statement;
  const isOwnTable = target === trigger.table;
  const columnsAmong = (names: readonly string[]): string[] =>
    steps.rows.columns.filter((name) => names.includes(foldCase(name)));
  const named = tokens.flatMap((_, at) =>
    isOwnTable || isWord(tokens[at - 1], ".") ? nameAt(tokens, at) : []
  );
  const condition = trigger.when.map((_, at) => nameAt(trigger.when, at));
  const tested = condition.join("\n").replaceAll(CHANGE_TEST, "").split("\n");
  // `rewrittenCells` covers the flags and timestamps.
  const fixed = isOwnTable ? fixedColumns(statement, steps.rows.columns) : [];
  const inputs = columnsAmong([...named, ...tested].filter((name) => !fixed.includes(name)));
  const watched = columnsAmong([...named, ...condition, ...trigger.columns ?? []]);
  if (inputs.length === 0) return [];
  // A reverted cell that was changed again has its own check, unless it is a counter.
  const unedited = watched
    .filter((name) => !counters.some(({ rows, column }) => rows === steps && column === foldCase(name)))
    .map((name) => `(NOT ${steps.reverts([name])} OR ${steps.isAs("new", [name])})`);
  const isMixed = steps.exists(`NOT ${steps.isAs("new", watched)} AND ${joined(["1", ...unedited], "AND")}`);
  const problem = `the trigger ${trigger.object.name} derives values from ${watched.join(", ")}, ` +
    "which both the entry and later writes changed";
  return [{
    ...steps.check(`${steps.reverts(inputs)} AND ${isMixed}`, problem),
    remedies: remediesFor(trigger, target!),
  }];
}

function remediesFor({ table }: Trigger, target: string): Remedy[] {
  const options = target === table ? ["restore"] as const : ["leave", "restore"] as const;
  return options.map((option) => ({ option, table: target }));
}

/** Rejects a result in which a value differs from what the statement's query of the changed table returns. */
function staleAggregates(
  trigger: Trigger,
  statement: TriggerStatement,
  steps: RowSteps,
  counted: readonly string[],
): Check[] {
  const update = updateOf(statement);
  if (update === undefined || update.table === trigger.table) return [];
  const { temporary, columns } = steps.rows;
  const side = (name: "old" | "new", ops: string): string =>
    `SELECT ${columns.map((column) => `${steps[name](column)} AS ${quoteName(column)}`).join(", ")} ` +
    `FROM ${temporary} u WHERE op IN (${ops})`;
  const changed = `(${side("old", "'update', 'delete'")} UNION ALL ${side("new", "'update', 'insert'")})`;
  return update.assignments.flatMap(({ column, value }): Check[] => {
    const words = value.map((_, at) => nameAt(value, at));
    const readsTable = words.some((word, at) => word === "from" && words[at + 1] === trigger.table);
    const isRelative = words.some((word, at) => word === column && !words.slice(0, at).includes("select"));
    if (!readsTable || isRelative || counted.includes(column)) return [];
    const rows = new TriggerRows(changed);
    const [expected, where] = [rows.expression(value), rows.expression(update.where)];
    const stored = `${quoteName(update.table)}.${quoteName(column)}`;
    return [{
      rows: `SELECT DISTINCT quote(${stored}) || ' instead of ' || quote(${expected}) ` +
        `FROM ${rows.source(true)}, main.${
          quoteName(update.table)
        } WHERE ${where} AND ${stored} IS NOT ${expected}`,
      problem: `${update.table}.${column} would differ from what the trigger ${trigger.object.name} computes`,
      remedies: remediesFor(trigger, update.table),
    }];
  });
}
