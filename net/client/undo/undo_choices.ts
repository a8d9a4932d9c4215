/** Applies the user's choices to the tables that an entry changed. */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import type { EntrySummary, TableCounts } from "./log_entries.ts";
import { redefined, ROLLBACK, UndoRefused } from "./refusal.ts";
import { firstDifference, type Schema, type SchemaObject } from "./schema.ts";
import { planTriggers, type TriggerPlan } from "./triggers.ts";

export interface UndoChoices {
  /** Undoes only the rows of these tables. Default: all tables. */
  readonly tables?: readonly string[] | undefined;
  /** Tables whose rows are not restored. Their triggers' writes are allowed instead. */
  readonly leave?: readonly string[] | undefined;
  /** Tables whose rows are restored, while the triggers that write to them are suspended. */
  readonly restore?: readonly string[] | undefined;
  /** Keeps the cells that were changed again, and the deletions of updated rows, instead of refusing. */
  readonly keepEdited?: boolean | undefined;
  /** Leaves out the rows whose key or parent is no longer available, instead of refusing. */
  readonly skipConflicts?: boolean | undefined;
  /** Accepts an entry that does not have exactly one transaction. */
  readonly wholeEntry?: boolean | undefined;
}

export interface Selection {
  readonly tables: readonly TableCounts[];
  readonly triggers: TriggerPlan;
  /** Every table that the undo or its triggers write, in lowercase. */
  readonly written: ReadonlySet<string>;
  /** The selected virtual tables that triggers must restore, in lowercase. */
  readonly virtual: ReadonlySet<string>;
  /** Whether the choices include a table, which is named in lowercase. */
  readonly isSelected: (table: string) => boolean;
}

/** Chooses the tables to restore. */
export function selectTables(
  summary: EntrySummary,
  schema: Schema,
  current: Schema,
  choices: UndoChoices,
): Selection {
  const [only, leave, restore] = [choices.tables, choices.leave, choices.restore].map((names = []) => {
    const unknown = names.find((name) =>
      !schema.objects.some(({ table }) => foldCase(table) === foldCase(name))
    );
    if (unknown !== undefined) throw new UndoRefused(`there was no table ${unknown} at that index`);
    return new Set(names.map(foldCase));
  }) as [Set<string>, Set<string>, Set<string>];
  const both = [...leave].find((name) => only.has(name) || restore.has(name));
  if (both !== undefined) throw new UndoRefused(`${both} cannot be both left and restored`);
  const isSelected = (name: string): boolean =>
    !leave.has(name) && (only.size === 0 || only.has(name) || restore.has(name));
  const tables = summary.tables.filter(({ table }) => isSelected(foldCase(table)));
  const names = new Set(tables.map(({ table }) => foldCase(table)));
  const own = ({ objects }: Schema): SchemaObject[] =>
    objects.filter(({ type, table }) => type !== "index" && names.has(foldCase(table)));
  const altered = firstDifference(own(schema), own(current));
  if (altered !== undefined) throw redefined(altered);
  for (const { name, place } of own(schema).filter(({ type }) => type === "table")) {
    const now = current.objects.find((each) => each.type === "table" && each.place === place)?.name ?? name;
    if (now !== name) throw new UndoRefused(`the table ${name} was renamed to ${now} since`, ROLLBACK);
  }
  const triggers = planTriggers(current.objects, tables, { leave, restore, isSelected });
  const { maintained } = triggers;
  const unreadable = summary.omitted.find((table) =>
    !table.startsWith("sqlite_") && isSelected(foldCase(table)) && !maintained.has(foldCase(table))
  );
  if (unreadable !== undefined) {
    const reason =
      `the entry changed ${unreadable} without a trigger, and the change feed lacks that table's rows`;
    throw new UndoRefused(reason, [{ option: "leave", table: unreadable }, ...ROLLBACK]);
  }
  const virtual = new Set([...maintained].filter(isSelected));
  return { tables, triggers, written: new Set([...names, ...maintained]), virtual, isSelected };
}
