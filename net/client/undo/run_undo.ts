/** Runs an undo's steps in one transaction. */
import { Database } from "../database.ts";
import { runTransaction, streamOptions } from "../transactions/run_transaction.ts";
import type { Transaction } from "../transactions/transaction.ts";
import type { CallOptions, SqlRowArray } from "../values/row_types.ts";
import { isWalraftError } from "../walraft_error.ts";
import type { TableCounts } from "./log_entries.ts";
import type { UndoPlan } from "./plan_undo.ts";
import { UndoRefused } from "./refusal.ts";
import type { Check, Step, Write } from "./steps.ts";

export interface UndoResult {
  /** What the entry did to the rows that the undo restored. */
  readonly tables: readonly TableCounts[];
  /** The cells that `keepEdited` kept, by row. Like the next lists, it ends with a count if it is too long. */
  readonly kept: readonly string[];
  /** The rows that `skipConflicts` left out. */
  readonly skipped: readonly string[];
  /** The restored rows whose hidden rowid was taken. */
  readonly renumbered: readonly string[];
  /** The undo's own log entry. Undefined if it has none, or if the response to its commit was lost. */
  readonly index: number | undefined;
}

/** The number of rows that a refusal names. */
const NAMED_MAX = 20;
/** The number of rows that each of a result's lists names. */
const LISTED_MAX = 1_000;
/** Each pass of a loop follows one more level of parents, or one more link in a chain of unique values. */
const PASSES_MAX = 100;

/** Ends a rehearsal's transaction. */
class Rehearsed extends Error {}

/** A row changed after the later entries were examined. */
class Outdated extends UndoRefused {}

/**
 * Runs the plan, which fails if a row that it examined has changed again. In that case, it runs once more, and
 * examines the newest entries while it holds the write lock, so that frequent updates cannot starve it. A plan
 * that cannot detect such changes runs only in that way.
 * @param isRehearsal whether to roll back at the end. A rehearsal fails in the same ways.
 * @throws UndoRefused
 */
export async function runUndo(
  database: Database,
  plan: UndoPlan,
  isRehearsal: boolean,
  options: CallOptions = {},
): Promise<UndoResult> {
  const run = (prepare: (tx: Transaction) => Promise<void>): Promise<UndoResult> =>
    transact(database, isRehearsal, options, async (tx) => {
      await prepare(tx);
      return await runPlan(tx, plan);
    });
  try {
    if (plan.examination.detectsRaces) return await run(() => Promise.resolve());
  } catch (error) {
    if (!(error instanceof Outdated)) throw error;
  }
  await plan.examination.catchUp();
  return await run(async (tx) => {
    await tx.run("CREATE TABLE temp.undo_lock (unused)");
    await plan.examination.catchUp();
  });
}

async function transact(
  database: Database,
  isRehearsal: boolean,
  options: CallOptions,
  work: (tx: Transaction) => Promise<Omit<UndoResult, "index">>,
): Promise<UndoResult> {
  let result: Omit<UndoResult, "index"> | undefined;
  let index: number | undefined;
  const attempt = async (tx: Transaction): Promise<void> => {
    result = await work(tx);
    if (isRehearsal) throw new Rehearsed();
  };
  try {
    await runTransaction(streamOptions(Database.targetOf(database), options), attempt, (at) => index = at);
  } catch (error) {
    if (isWalraftError(error, "constraint_failed")) throw new UndoRefused(error.message);
    if (!(error instanceof Rehearsed)) throw error;
  }
  return { ...result!, index: result!.tables.length > 0 ? index : undefined };
}

interface Found {
  readonly count: number;
  /** The descriptions of the first rows. */
  readonly names: readonly string[];
}

async function runPlan(tx: Transaction, plan: UndoPlan): Promise<Omit<UndoResult, "index">> {
  const nothing: Found = { count: 0, names: [] };
  const reports = { kept: nothing, skipped: nothing, renumbered: nothing };
  let violation: unknown;
  /** Returns whether a report found a row. */
  const runSteps = async (steps: readonly Step[]): Promise<boolean> => {
    let hasFound = false;
    for (const step of steps) {
      if ("sql" in step) {
        const failure = await write(tx, step).catch((error) => {
          if (step.refusal === undefined || !isWalraftError(error, "sql_error")) throw error;
          throw new UndoRefused(step.refusal.problem, step.refusal.remedies);
        });
        violation ??= failure;
      } else if ("repeat" in step) {
        for (let pass = 0; pass < PASSES_MAX; pass++) if (!await runSteps(step.repeat)) break;
      } else if ("report" in step) {
        const { count, names } = reports[step.report];
        const found = await find(tx, step.rows, LISTED_MAX);
        reports[step.report] = {
          count: count + found.count,
          names: [...names, ...found.names].slice(0, LISTED_MAX),
        };
        hasFound ||= found.count > 0;
      } else await check(tx, step);
    }
    return hasFound;
  };
  await runSteps(plan.steps());
  if (violation !== undefined) throw violation;
  const { rows } = await tx.run<TableCounts>(plan.tally);
  const { kept, skipped, renumbered } = reports;
  return { tables: rows, kept: listOf(kept), skipped: listOf(skipped), renumbered: listOf(renumbered) };
}

/** Returns the statement's error if its lenient form ran instead. The transaction must then be rolled back. */
async function write(tx: Transaction, { sql, bound, changesRows, lenient }: Write): Promise<unknown> {
  if (!changesRows) return void await tx.run(bound?.sql ?? sql, bound?.params);
  // The plan has its own check of foreign keys, which names the rows.
  const options = { foreignKeys: "unchecked" } as const;
  try {
    await tx.batch([sql], options);
  } catch (error) {
    if (lenient === undefined || !isWalraftError(error, "constraint_failed")) throw error;
    await tx.batch([lenient], options).catch(() => Promise.reject(error));
    return error;
  }
}

async function check(tx: Transaction, { rows, problem, remedies, isRace }: Check): Promise<void> {
  const found = await find(tx, rows, NAMED_MAX);
  if (found.count === 0) return;
  const names = listOf(found).join("; ");
  throw new (isRace ? Outdated : UndoRefused)(names === "" ? problem : `${problem}: ${names}`, remedies);
}

async function find(tx: Transaction, query: string, countMax: number): Promise<Found> {
  const sql = `SELECT count(*) OVER (), * FROM (${query}) LIMIT ${countMax}`;
  const { rows } = await tx.run<SqlRowArray>(sql, [], { rows: "arrays" });
  return { count: Number(rows[0]?.[0] ?? 0), names: rows.map(([, name]) => String(name)) };
}

function listOf({ count, names }: Found): readonly string[] {
  return count > names.length ? [...names, `and ${count - names.length} more`] : names;
}

/** Returns text such as `restore 2 rows of ticket and delete 1 row of note`. */
export function describeEffects(tables: readonly TableCounts[]): string {
  const effects = [["restore", "deleted"], ["revert", "updated"], ["delete", "inserted"]] as const;
  const parts = effects.flatMap(([verb, kind]) =>
    tables.filter((each) => each[kind] > 0)
      .map((each) => `${verb} ${each[kind]} ${each[kind] === 1 ? "row" : "rows"} of ${each.table}`)
  );
  const last = parts.pop() ?? "change no rows";
  return parts.length === 0 ? last : `${parts.join(", ")} and ${last}`;
}

/** Returns the result's lists that have rows, each with a heading. */
export function describeExceptions({ kept, skipped, renumbered }: UndoResult): [string, readonly string[]][] {
  const lists: [string, readonly string[]][] = [
    ["These later changes are kept", kept],
    ["These rows are left out", skipped],
    ["These rows get a new rowid, because a later row has taken theirs", renumbered],
  ];
  return lists.filter(([, rows]) => rows.length > 0);
}
