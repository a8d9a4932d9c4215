/** Turns a log entry into the steps that reverse it. Planning only reads, and holds no lock. */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import type { Database } from "../database.ts";
import type { CallOptions } from "../values/row_types.ts";
import { ChangedRows } from "./changed_rows.ts";
import { type Counter, findCounters } from "./counters.ts";
import { derivedValueSteps } from "./derived_values.ts";
import { Examination, LaterEntries } from "./examination.ts";
import { renumberingSteps, type RowidSearch } from "./hidden_rowids.ts";
import { laterTriggerChecks, rewrittenCells } from "./later_triggers.ts";
import { type EntrySummary, History, type LogEntry, notInHistory, type TableCounts } from "./log_entries.ts";
import { orphanSteps, type ParentSearch, parentSteps, readReferences, type Reference } from "./references.ts";
import { type Remedy, ROLLBACK, UndoRefused } from "./refusal.ts";
import { RowSteps } from "./row_steps.ts";
import { firstDifference, hasKeyword, readSchema, readShape, type Schema } from "./schema.ts";
import { sequenceSteps } from "./sequences.ts";
import { joined } from "./sql_parts.ts";
import type { Check, Conflict, Phases, Step } from "./steps.ts";
import { triggersIn } from "./trigger_text.ts";
import { requireReinsertable, suspensionSteps, type TriggerPlan } from "./triggers.ts";
import { type Selection, selectTables, type UndoChoices } from "./undo_choices.ts";
import { capitalsTable, keyConflicts, readUniqueKeys } from "./unique_keys.ts";
import { virtualTableSteps } from "./virtual_tables.ts";

export interface UndoPlan {
  readonly entry: LogEntry;
  /** The parts of walraft's own state that the entry changed, such as `jobs`. They are not restored. */
  readonly leftAlone: readonly string[];
  readonly examination: Examination;
  /** Returns the steps, with the examination's findings so far. */
  steps(): readonly Step[];
  /** A query that runs after the steps, and returns the `TableCounts` of the restored rows. */
  readonly tally: string;
}

/** An entry's changes to the selected tables. */
interface EntryChanges extends Pick<Selection, "tables" | "isSelected"> {
  readonly entry: LogEntry;
  readonly summary: EntrySummary;
  /** The schema at the entry. */
  readonly schema: Schema;
  /** The index of the current state. */
  readonly now: number;
  readonly current: Schema;
  readonly references: readonly Reference[];
  readonly readGroups: (table: string) => Promise<ChangedRows[]>;
  readonly groups: readonly ChangedRows[];
}

type Conflicts = ReadonlyMap<RowSteps, readonly Conflict[]>;

/** The plan is held in memory. A larger one would also block writes for longer than a transaction may. */
const SQL_LENGTH_MAX = 256 * 1024 * 1024;
const SYSTEM_TABLE = /^sqlite_walraft_(jobs|modules)$/;

/** Plans the undo of one entry, for any choices. */
export class UndoPlanner {
  readonly #later: LaterEntries;
  readonly #index: number;

  constructor(database: Database, index: number, options: CallOptions = {}) {
    this.#later = new LaterEntries(new History(database, options));
    this.#index = index;
  }

  /** @throws UndoRefused */
  async plan(choices: UndoChoices = {}): Promise<UndoPlan> {
    const { read } = this.#later.history;
    const index = this.#index;
    const changed = await readChanges(this.#later, index, choices);
    const { entry, summary, schema, now, current, tables, isSelected, references, readGroups, groups } =
      changed;
    const rows = groups.map((group) => new RowSteps(group));
    const allTriggers = triggersIn(current.objects);
    const counters = await findCounters({ read, index, triggers: allTriggers, groups: rows, choices });
    // The summary matches rows by rowid, and the feed by key. They can disagree on which triggers matter.
    const writes = { ...summary, tables: [...tables, ...rows.map((each) => writesTo(each, counters))] };
    const { triggers, written, virtual } = selectTables(writes, schema, current, choices);
    requireReinsertable(triggers, current.objects, groups);
    const indexes = await virtualTableSteps(
      { read, index, schema, omitted: summary.omitted, readGroups },
      virtual,
    );

    const examination = new Examination(this.#later, index, now);
    const restored = choices.restore?.map(foldCase) ?? [];
    const search = { examination, objects: current.objects, triggers, counters, restored };
    const firings = rows.flatMap((each) => laterTriggerChecks(search, each));
    const { reused, conflicts, unique, parents } = await findConflicts(
      { read, index, examination, groups },
      rows,
      references,
    );
    await examination.finish();
    const insertions = await insertionSteps(
      { read, index, objects: current.objects, triggers: allTriggers },
      rows,
    );
    const orphans = orphanSteps(await readReferences(read, now), written);
    const derived = derivedValueSteps(triggers, rows, counters, restored);
    const edits = rows.map((each) => editSteps(triggers, each, choices.keepEdited === true));
    const suspension = suspensionSteps(triggers);
    const hasConflictClause = ({ rows: { table } }: RowSteps): boolean =>
      schema.objects.some((each) => each.name === table && hasKeyword(each, "conflict"));
    const foldsUnicode = groups.some(({ facts }) => facts.uniqueKeys.some((key) => key.foldsUnicode));
    const skips = choices.skipConflicts === true;
    const preparation = preparationSteps(rows, current);
    const changes: Step[] = [
      ...foldsUnicode ? capitalsTable() : [],
      ...parents.flatMap(({ before }) => before),
      ...conflictSteps(reused, skips, []),
      ...[derived, ...edits, ...counters].flatMap(({ before }) => before),
      ...edits.flatMap(({ checks }) => checks),
      ...unique,
      ...conflictSteps(conflicts, skips, counters),
      ...skips ? rows.flatMap(requireNoLostRows) : [],
      ...firings,
      ...[orphans, ...indexes, suspension].flatMap(({ before }) => before),
      // This order frees unique values before they are needed.
      ...rows.flatMap((each) => each.deleteInserted()),
      ...rows.flatMap((each) => each.revertUpdated(hasConflictClause(each))),
      ...insertions,
      ...summary.omitted.includes("sqlite_sequence") ? await sequenceSteps(read, index, isSelected) : [],
      ...rows.map((each) => each.requireRestored()),
      ...[...counters, derived, suspension, orphans, ...parents, ...indexes].flatMap(({ after }) => after),
    ];
    return {
      entry,
      leftAlone: summary.omitted.flatMap((table) => SYSTEM_TABLE.exec(table)?.[1] ?? []),
      examination,
      steps: () => [...preparation, ...examination.steps(), ...changes],
      tally: tallyOf(rows),
    };
  }
}

/** @throws UndoRefused if the entry is not in the history, changed the schema, or changed no selected table */
async function readChanges(later: LaterEntries, index: number, choices: UndoChoices): Promise<EntryChanges> {
  const { history } = later;
  const { read } = history;
  const [entry] = await history.entries(index, index, 1);
  const summary = entry && await history.summary(index);
  if (entry === undefined || summary === undefined) throw notInHistory();
  const schema = await readSchema(read, index);
  requireSameSchema(await readSchema(read, index - 1), schema);
  if (!choices.wholeEntry) requireOneTransaction(entry);
  // Later changes to the schema fail the plan's first check.
  const now = await later.now();
  const current = await readSchema(read, now);
  const { tables, isSelected } = selectTables(summary, schema, current, choices);
  const references = await readReferences(read, index);
  const readGroups = groupReader(history, { index, now }, current, references);
  const groups: ChangedRows[] = [];
  for (const { table } of tables) for (const group of await readGroups(table)) groups.push(group);
  if (groups.length === 0) throw new UndoRefused("the entry changed no rows in the selected tables");
  return { entry, summary, schema, now, current, tables, isSelected, references, readGroups, groups };
}

/** Returns the rows that may prevent the undo, and the steps that prepare the checks of unique keys and parents. */
async function findConflicts(
  search: ParentSearch,
  rows: readonly RowSteps[],
  references: readonly Reference[],
): Promise<{ reused: Conflicts; conflicts: Conflicts; unique: Step[]; parents: Phases[] }> {
  const [reused, conflicts] = [new Map<RowSteps, Conflict[]>(), new Map<RowSteps, Conflict[]>()];
  const unique: Step[][] = [];
  const parents: Phases[] = [];
  for (const each of rows) {
    reused.set(each, await search.examination.watchUpdated(each));
    const keys = keyConflicts(each);
    unique.push(keys.before);
    let own = keys.conflicts;
    for (const reference of references.filter(({ table }) => table === each.rows.table)) {
      const found = await parentSteps(search, each, reference, `temp.undo_parents_${parents.length}`);
      own = own.concat(found.conflicts);
      parents.push(found);
    }
    conflicts.set(each, own);
  }
  return { reused, conflicts, unique: unique.flat(), parents };
}

function preparationSteps(rows: readonly RowSteps[], { version }: Schema): Step[] {
  return [
    ...rows.flatMap((each) => each.rows.finish()),
    {
      rows: `SELECT '' FROM pragma_schema_version WHERE schema_version <> ${version}`,
      problem: "the schema changed while the undo was being prepared",
    },
    requireNotUndone(rows),
  ];
}

/** Returns the checks that no later write edited the same cells, and the steps that prepare them. */
function editSteps(
  { all, derived }: TriggerPlan,
  steps: RowSteps,
  keepsEdited: boolean,
): { before: readonly Step[]; checks: Step[] } {
  const { table } = steps.rows;
  const remedies: Remedy[] = derived.has(foldCase(table)) ? [{ option: "leave", table }] : [];
  const { before, conditions } = rewrittenCells(all, steps);
  return { before, checks: steps.requireUnedited(keepsEdited, remedies, conditions) };
}

async function insertionSteps(search: RowidSearch, rows: readonly RowSteps[]): Promise<Step[]> {
  const steps: Step[][] = [];
  for (const each of rows) steps.push(await renumberingSteps(search, each), each.insertDeleted());
  return steps.flat();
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

/** Returns a function that reads the entry's changes to a table, within one limit for all tables. */
function groupReader(
  history: History,
  { index, now }: { readonly index: number; readonly now: number },
  current: Schema,
  references: readonly Reference[],
): (table: string) => Promise<ChangedRows[]> {
  let [count, length] = [0, 0];
  return async (table) => {
    const shape = await readShape(history.read, index, table);
    const facts = {
      ...shape,
      uniqueKeys: await readUniqueKeys(history.read, now, current, shape),
      foreignKeys: references.filter((each) => each.table === table).map(({ columns }) => columns),
      isUtf8: current.isUtf8,
    };
    const groups = new Map<boolean, ChangedRows>();
    for await (const changes of history.changes(index, [table])) {
      for (const change of changes) {
        const hasKey = Object.hasOwn(change.key, shape.keys[0]!);
        if (!groups.has(hasKey)) {
          groups.set(hasKey, new ChangedRows(facts, hasKey ? shape.keys : Object.keys(change.key), count++));
        }
        length += groups.get(hasKey)!.add(change);
      }
      if (length > SQL_LENGTH_MAX) throw new UndoRefused("the changed rows exceed 256 MiB", ROLLBACK);
    }
    return [...groups.values()];
  };
}

/** Returns a group's counts, plus the kinds of statements that only the undo runs. */
function writesTo(steps: RowSteps, counters: readonly Counter[]): TableCounts {
  const { table, counts: { inserted, updated, deleted }, hasShiftedValues } = steps.rows;
  const hasCounter = counters.some(({ rows }) => rows === steps);
  return {
    table,
    inserted,
    updated: updated + Number(hasCounter),
    deleted: deleted + Number(hasShiftedValues),
  };
}

function requireNotUndone(rows: readonly RowSteps[]): Check {
  const isPending = rows.map((each) =>
    `EXISTS (SELECT 1 FROM ${each.rows.temporary} u WHERE ${each.isUnrestored()})`
  );
  const hasInserted = rows.flatMap((each) =>
    each.rows.counts.inserted === 0
      ? []
      : `EXISTS (${each.check(`op = 'insert' AND ${each.exists()}`, "").rows})`
  );
  return {
    rows: `SELECT '' WHERE NOT ${joined([...isPending, ...hasInserted], "OR")}`,
    problem: "the change is already undone",
  };
}

/** Rejects the conflicts. If their rows are skipped first, the rows that depend on those are skipped too. */
function conflictSteps(
  conflicts: Conflicts,
  skips: boolean,
  counters: readonly Counter[],
): Step[] {
  const remedies: readonly Remedy[] = skips ? [] : [{ option: "skipConflicts" }];
  const checks = [...conflicts.values()].flat().map((conflict) => ({ ...conflict, remedies }));
  if (!skips) return checks;
  const repeat = [...conflicts].flatMap(([steps, own]) => {
    const kept = steps.rows.columns.filter((name) =>
      counters.some(({ rows, column }) => rows === steps && column === foldCase(name))
    );
    return own.flatMap((conflict): Step[] => [
      { rows: conflict.rows, report: "skipped" },
      steps.leaveOut(conflict, kept),
    ]);
  });
  return [{ repeat }, ...checks];
}

/** A changed key is a deletion and an insertion, so undoing only the insertion would lose the row. */
function requireNoLostRows(steps: RowSteps): Check[] {
  const { table, counts } = steps.rows;
  if (counts.inserted === 0) return [];
  const problem = `the entry may have given rows of ${table} other keys, so leaving them out could lose them`;
  return [steps.check("op = 'omitted'", problem)];
}

function tallyOf(rows: readonly RowSteps[]): string {
  const counts = rows.map((each, at) => {
    const totals = ["op = 'insert'", each.reverts(), "op = 'delete'"]
      .map((condition) => `(SELECT count(*) FROM ${each.rows.temporary} u WHERE ${condition})`);
    return `(${at}, ${sqlLiteral(each.rows.table)}, ${totals.join(", ")})`;
  });
  return 'SELECT column2 AS "table", sum(column3) AS inserted, sum(column4) AS updated, sum(column5) AS deleted ' +
    `FROM (VALUES ${
      counts.join(", ")
    }) WHERE column3 + column4 + column5 > 0 GROUP BY 1 ORDER BY min(column1)`;
}
