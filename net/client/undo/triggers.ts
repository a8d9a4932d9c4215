/**
 * Decides which triggers fire during an undo. A trigger fires if it maintains virtual tables or tables that the user
 * left to it. It is suspended if the undo itself restores everything that it writes.
 */
import { eventOf } from "../../../core/sql_text/mysql_triggers.ts";
import { foldCase, tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { tableUsesOf } from "../../../core/sql_text/table_uses.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { TableCounts } from "./log_entries.ts";
import { ROLLBACK, UndoRefused } from "./refusal.ts";
import type { Schema, SchemaObject } from "./schema.ts";
import type { Step } from "./steps.ts";

/** The names are in lowercase. */
export interface TriggerChoices {
  readonly leave: ReadonlySet<string>;
  readonly restore: ReadonlySet<string>;
}

export interface TriggerPlan {
  readonly suspended: ReadonlySet<SchemaObject>;
  /** The lowercase names of the tables that the other triggers write. */
  readonly maintained: ReadonlySet<string>;
}

/** @throws UndoRefused */
export function planTriggers(
  objects: readonly SchemaObject[],
  changes: readonly TableCounts[],
  choices: TriggerChoices,
): TriggerPlan {
  const virtual = new Set(objects.filter(({ type }) => type === "virtual").map(({ name }) => foldCase(name)));
  const isMaintained = (table: string): boolean => virtual.has(table) || choices.leave.has(table);
  const triggersOf = (table: string): SchemaObject[] =>
    objects.filter((each) => each.type === "trigger" && foldCase(each.table) === table);
  const [suspended, maintained] = [new Set<SchemaObject>(), new Set<string>()];
  for (const { table, inserted, updated, deleted } of changes) {
    const written = { INSERT: new Set<string>(), UPDATE: new Set<string>(), DELETE: new Set<string>() };
    for (const trigger of triggersOf(foldCase(table))) {
      const event = eventOf(trigger.sql) as keyof typeof written;
      if ((event === "UPDATE" ? updated : inserted + deleted) === 0) continue;
      const targets = targetsOf(trigger);
      // The loop also visits the targets that it adds.
      for (const target of targets) {
        if (choices.leave.has(target)) triggersOf(target).forEach((next) => targetsOf(next, targets));
      }
      const restored = [...targets].filter((target) => !isMaintained(target));
      const open = restored.find((target) => target !== foldCase(table) && !choices.restore.has(target));
      if (open !== undefined) throw needsChoice(trigger, open);
      if (restored.length === targets.size) {
        if (targets.size > 0) suspended.add(trigger);
      } else if (restored.length > 0) {
        throw writesBoth(trigger, [...targets].find(isMaintained)!, restored[0]!);
      } else for (const target of targets) [maintained, written[event]].forEach((set) => set.add(target));
    }
    const oneWay = [...written.INSERT, ...written.DELETE].find((target) =>
      !choices.leave.has(target) && written.INSERT.has(target) !== written.DELETE.has(target)
    );
    if (oneWay === undefined) continue;
    const reason =
      `the triggers of ${table} update the virtual table ${oneWay} for inserts or deletes, but not both`;
    throw new UndoRefused(reason, [{ option: "leave", table: oneWay }]);
  }
  return { suspended, maintained };
}

/** Adds the lowercase names of the tables and views that a trigger writes. */
function targetsOf({ sql }: SchemaObject, targets = new Set<string>()): Set<string> {
  // The event precedes ON, and would look like a statement.
  const on = [...tokensOf(sql)].find(({ text }) => text.toLowerCase() === "on")!;
  for (const { action, name } of tableUsesOf(sql.slice(on.start))) if (action !== "read") targets.add(name);
  return targets;
}

function needsChoice({ name, table }: SchemaObject, target: string): UndoRefused {
  return new UndoRefused(`the trigger ${name} on ${table} writes to ${target}`, [
    { option: "leave", table: target },
    { option: "restore", table: target },
  ]);
}

function writesBoth({ name }: SchemaObject, maintained: string, restored: string): UndoRefused {
  const reason = `the trigger ${name} must run to maintain ${maintained}, but would also change ${restored}`;
  return new UndoRefused(reason, ROLLBACK);
}

/** Triggers fire in an order that depends on their creation, so all later ones are created again too. */
export function suspensionSteps(
  { objects }: Schema,
  suspended: ReadonlySet<SchemaObject>,
): { before: Step[]; after: Step[] } {
  const triggers = objects.filter(({ type }) => type === "trigger");
  const first = triggers.findIndex((trigger) => suspended.has(trigger));
  const later = first < 0 ? [] : triggers.slice(first);
  const drop = ({ name }: SchemaObject): Step => ({ sql: `DROP TRIGGER main.${quoteName(name)}` });
  return {
    before: [...suspended].map(drop),
    after: [...later.filter((each) => !suspended.has(each)).map(drop), ...later.map(({ sql }) => ({ sql }))],
  };
}
