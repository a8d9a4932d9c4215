/** Turns a log entry into the steps that reverse it. Planning only reads, and holds no lock. */
import type { Database } from "../database.ts";
import type { CallOptions } from "../values/row_types.ts";
import { ChangedRows, type StoredChange } from "./changed_rows.ts";
import {
  type LogEntry,
  notInHistory,
  readChanges,
  readEntries,
  readSummary,
  type TableCounts,
} from "./log_entries.ts";
import { orphanSteps, readReferences, type Reference, reissueChecks } from "./references.ts";
import { ROLLBACK, UndoRefused } from "./refusal.ts";
import { RowSteps } from "./row_steps.ts";
import { firstDifference, hasKeyword, readerOf, readSchema, type Schema, storedColumns } from "./schema.ts";
import { sequenceSteps } from "./sequences.ts";
import type { Check, Step } from "./steps.ts";
import { suspensionSteps } from "./triggers.ts";
import { selectTables, type UndoChoices } from "./undo_choices.ts";
import { requireSameOptions, shadowSteps, shadowTables } from "./virtual_tables.ts";

export interface UndoPlan {
  readonly entry: LogEntry;
  /** What the entry did to the tables that the undo restores. */
  readonly tables: readonly TableCounts[];
  /** The parts of walraft's own state that the entry changed, such as `jobs`. They are not restored. */
  readonly leftAlone: readonly string[];
  readonly steps: readonly Step[];
}

/** The plan is held in memory. A larger one would also block writes for longer than a transaction may. */
const SQL_LENGTH_MAX = 256 * 1024 * 1024;
const SYSTEM_TABLE = /^sqlite_walraft_(jobs|modules)$/;

/** @throws UndoRefused */
export async function planUndo(
  database: Database,
  index: number,
  choices: UndoChoices = {},
  options: CallOptions = {},
): Promise<UndoPlan> {
  const [entry] = await readEntries(database, index, 1, options);
  const summary = entry?.index === index ? await readSummary(database, index, options) : undefined;
  if (entry === undefined || summary === undefined) throw notInHistory();
  const read = readerOf(database, options);
  const schema = await readSchema(read, index);
  requireSameSchema(await readSchema(read, index - 1), schema);
  if (!choices.wholeEntry) requireOneTransaction(entry);
  // Later changes to the schema fail the plan's first check.
  const { rows: [[version] = []], index: now } = await database.query("PRAGMA schema_version", [], {
    ...options,
    rows: "arrays",
    level: "linearizable",
  });
  const current = Number(version) === schema.version ? schema : await readSchema(read, now);
  const { tables, isSelected } = selectTables(summary, schema, current, choices);
  const references = await readReferences(read, index);
  const groups = await readGroups(database, index, { tables, schema, references }, options);
  if (groups.length === 0) throw new UndoRefused("the entry changed no rows in the selected tables");
  // The summary matches rows by rowid, and the feed by key. They can disagree on which triggers matter.
  const counts = countsOf(groups);
  const both = { ...summary, tables: [...tables, ...counts] };
  const { suspended, written, virtual } = selectTables(both, schema, current, choices);
  const shadows = shadowTables(schema, virtual, summary.omitted);
  const source = { tables: shadows, schema, references, firstNumber: groups.length };
  const shadowGroups = await readGroups(database, index, source, options);
  await requireSameOptions(read, index, shadows);
  const shadowChecks = shadowSteps(shadows, shadowGroups);
  const rows = groups.map((group) => new RowSteps(group));
  const orphans = orphanSteps(current === schema ? references : await readReferences(read, now), written);
  const triggers = suspensionSteps(current, suspended);
  const hasConflictClause = ({ table }: ChangedRows): boolean =>
    schema.objects.some((each) => each.name === table && hasKeyword(each, "conflict"));
  const steps: Step[] = [
    ...[...groups, ...shadowGroups].flatMap((group) => group.finish()),
    {
      rows:
        `SELECT 'version ' || schema_version FROM pragma_schema_version WHERE schema_version <> ${current.version}`,
      problem: "the schema changed while the undo was being prepared",
    },
    ...choices.keepEdited ? [] : [requireInEffect(rows)],
    ...rows.flatMap((each) => each.requireUnedited(choices.keepEdited === true)),
    ...await reissueChecks(read, { index, now }, schema, references, groups),
    ...orphans.before,
    ...shadowChecks.before,
    ...triggers.before,
    // This order frees unique values before they are needed.
    ...rows.flatMap((each) => each.deleteInserted()),
    ...rows.flatMap((each, at) => each.revertUpdated(hasConflictClause(groups[at]!))),
    ...rows.flatMap((each) => each.insertDeleted()),
    ...summary.omitted.includes("sqlite_sequence") ? await sequenceSteps(read, index, isSelected) : [],
    ...triggers.after,
    ...rows.map((each) => each.requireRestored()),
    ...orphans.after,
    ...shadowChecks.after,
  ];
  const leftAlone = summary.omitted.flatMap((table) => SYSTEM_TABLE.exec(table)?.[1] ?? []);
  return { entry, tables: counts, leftAlone, steps };
}

/** Without this check, a second undo would report the restored rows as conflicts. */
function requireInEffect(groups: readonly RowSteps[]): Check {
  const conditions = groups.map(({ isInEffect }) => isInEffect).join(", ");
  return {
    rows: `SELECT 'all of its rows are as they were before it' WHERE 1 NOT IN (${conditions})`,
    problem: "the change is already undone",
  };
}

function requireSameSchema(before: Schema, after: Schema): void {
  const name = before.header === after.header
    ? firstDifference(before.objects, after.objects)
    : "user_version or application_id";
  if (name !== undefined) throw new UndoRefused(`the entry changed the schema (${name})`, ROLLBACK);
}

function requireOneTransaction({ transactions }: LogEntry): void {
  if (transactions === 1) return;
  const count = transactions ?? "an unknown number of";
  throw new UndoRefused(`the entry combines ${count} transactions, which cannot be separated`, [
    { option: "wholeEntry" },
  ]);
}

async function readGroups(
  database: Database,
  index: number,
  { tables, schema, references, firstNumber = 0 }: {
    readonly tables: readonly { readonly table: string }[];
    readonly schema: Schema;
    readonly references: readonly Reference[];
    /** The number of the first temporary table. */
    readonly firstNumber?: number;
  },
  options: CallOptions,
): Promise<ChangedRows[]> {
  const groups = new Map<string, ChangedRows>();
  let length = 0;
  for (const { table } of tables) {
    const stored = await storedColumns(readerOf(database, options), index, table);
    const foreignKeys = references.flatMap((each) =>
      each.table === table && each.parentRowid ? each.column : []
    );
    const facts = { table, stored, foreignKeys, isUtf8: schema.isUtf8 };
    for await (const changes of readChanges(database, index, table, options)) {
      for (const change of changes as unknown as StoredChange[]) {
        const keys = Object.keys(change.key);
        const id = [table, ...keys].join("\0");
        if (!groups.has(id)) groups.set(id, new ChangedRows(facts, keys, firstNumber + groups.size));
        length += groups.get(id)!.add(change);
      }
      if (length > SQL_LENGTH_MAX) throw new UndoRefused("the changed rows exceed 256 MiB", ROLLBACK);
    }
  }
  return [...groups.values()];
}

function countsOf(groups: readonly ChangedRows[]): TableCounts[] {
  return [...new Set(groups.map(({ table }) => table))].map((table) => {
    const sum = (kind: keyof ChangedRows["counts"]): number =>
      groups.reduce((total, group) => total + (group.table === table ? group.counts[kind] : 0), 0);
    return { table, inserted: sum("inserted"), updated: sum("updated"), deleted: sum("deleted") };
  });
}
