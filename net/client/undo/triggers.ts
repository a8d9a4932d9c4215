/**
 * Decides which of a trigger's statements run during an undo. A statement runs if it maintains a virtual table, or a
 * table that the user left to it. It is suspended if the undo itself restores what it writes.
 */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { ChangedRows } from "./changed_rows.ts";
import type { TableCounts } from "./log_entries.ts";
import { ROLLBACK, UndoRefused } from "./refusal.ts";
import type { SchemaObject } from "./schema.ts";
import type { Phases, Write } from "./steps.ts";
import { type Trigger, triggersIn } from "./trigger_text.ts";

/** The names are in lowercase. */
export interface TriggerChoices {
  readonly leave: ReadonlySet<string>;
  readonly restore: ReadonlySet<string>;
  readonly isSelected: (table: string) => boolean;
}

export interface TriggerPlan {
  /** The schema's triggers, in order of creation. */
  readonly all: readonly Trigger[];
  /** The triggers with suspended statements, and the definition of the rest, if any of it writes. */
  readonly reduced: ReadonlyMap<Trigger, string | undefined>;
  /** The lowercase names of the tables that triggers write during the undo. */
  readonly maintained: ReadonlySet<string>;
  /** The lowercase names of the tables that the suspended statements would write for other tables. */
  readonly derived: ReadonlySet<string>;
}

/** @throws UndoRefused */
export function planTriggers(
  objects: readonly SchemaObject[],
  changes: readonly TableCounts[],
  choices: TriggerChoices,
): TriggerPlan {
  const all = triggersIn(objects);
  const virtual = new Set(objects.filter(({ type }) => type === "virtual").map(({ name }) => foldCase(name)));
  const isMaintained = (table: string): boolean => virtual.has(table) || choices.leave.has(table);
  const [reduced, maintained, derived] = [
    new Map<Trigger, string | undefined>(),
    new Set<string>(),
    new Set<string>(),
  ];
  const fired = new Set(
    all.filter(({ table, event }) =>
      changes.some(({ table: name, inserted, updated, deleted }) =>
        foldCase(name) === table && (event === "UPDATE" ? updated : inserted + deleted) > 0
      )
    ),
  );
  // The loop also visits the triggers that it adds.
  for (const trigger of fired) {
    const running = trigger.statements.filter(({ targets }) => targets.every(isMaintained));
    for (const target of trigger.statements.flatMap(({ targets }) => targets)) {
      if (isMaintained(target)) {
        maintained.add(target);
        for (const next of all) if (next.table === target) fired.add(next);
      } else if (target !== trigger.table) {
        derived.add(target);
        if (choices.restore.has(target)) continue;
        if (!choices.isSelected(target) || isGrownLog(all, changes, target)) {
          throw needsChoice(trigger, target);
        }
      }
    }
    if (running.length === trigger.statements.length) continue;
    const rest = `${trigger.head} ${running.map(({ sql }) => `${sql}; `).join("")}END`;
    reduced.set(trigger, running.some(({ targets }) => targets.length > 0) ? rest : undefined);
  }
  for (const { table, inserted, deleted } of changes) {
    if (inserted + deleted === 0) continue;
    const writes = (event: string, target: string): boolean =>
      all.some((each) =>
        each.table === foldCase(table) && each.event === event &&
        each.statements.some(({ targets }) => targets.includes(target))
      );
    const oneWay = [...virtual].find((target) =>
      !choices.leave.has(target) && writes("INSERT", target) !== writes("DELETE", target)
    );
    if (oneWay === undefined) continue;
    const reason =
      `the triggers of ${table} update the virtual table ${oneWay} for inserts or deletes, but not both`;
    throw new UndoRefused(reason, [{ option: "leave", table: oneWay }]);
  }
  return { all, reduced, maintained, derived };
}

/**
 * Rows that exchange unique values are deleted and inserted again. Their update triggers therefore do not run, and
 * their delete triggers could remove rows that nothing restores.
 * @throws UndoRefused if a trigger of such a table must maintain an ordinary table
 */
export function requireReinsertable(
  { all, maintained }: TriggerPlan,
  objects: readonly SchemaObject[],
  groups: readonly ChangedRows[],
): void {
  const shifted = groups.filter(({ hasShiftedValues }) => hasShiftedValues).map(({ table }) =>
    foldCase(table)
  );
  const isVirtual = (target: string): boolean =>
    objects.some(({ type, name }) => type === "virtual" && foldCase(name) === target);
  for (const { object, statements } of all.filter(({ table }) => shifted.includes(table))) {
    const left = statements.flatMap(({ targets }) => targets)
      .find((target) => maintained.has(target) && !isVirtual(target));
    if (left === undefined) continue;
    const reason =
      `rows of ${object.table} exchange unique values, so the trigger ${object.name} cannot maintain ${left}`;
    throw new UndoRefused(reason, ROLLBACK);
  }
}

/** Whether the entry added rows to a table that triggers only append to. The user may want to keep such a record. */
function isGrownLog(triggers: readonly Trigger[], changes: readonly TableCounts[], table: string): boolean {
  const actions = triggers.flatMap(({ statements }) => statements).flatMap(({ uses }) => uses)
    .filter(({ name, action }) => name === table && action !== "read");
  return actions.every(({ action }) => action === "insert") &&
    changes.some((each) => foldCase(each.table) === table && each.inserted > 0);
}

function needsChoice({ object: { name, table } }: Trigger, target: string): UndoRefused {
  return new UndoRefused(`the trigger ${name} on ${table} writes to ${target}`, [
    { option: "leave", table: target },
    { option: "restore", table: target },
  ]);
}

/** Triggers fire in an order that depends on their creation, so all later ones are created again too. */
export function suspensionSteps({ all, reduced }: TriggerPlan): Phases {
  const first = all.findIndex((trigger) => reduced.has(trigger));
  const later = first < 0 ? [] : all.slice(first);
  const drops = later.map(({ object }): Write => ({
    sql: `DROP TRIGGER IF EXISTS main.${quoteName(object.name)}`,
  }));
  const during = later.flatMap((each) => (reduced.has(each) ? reduced.get(each) : each.object.sql) ?? []);
  return {
    before: [...drops, ...during.map((sql) => ({ sql }))],
    after: [...drops, ...later.map(({ object: { sql } }) => ({ sql }))],
  };
}
