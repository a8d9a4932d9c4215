/** Runs an undo's steps in one transaction. */
import { Database } from "../database.ts";
import { runTransaction, streamOptions } from "../transactions/run_transaction.ts";
import type { Transaction } from "../transactions/transaction.ts";
import type { CallOptions, SqlRowArray } from "../values/row_types.ts";
import { isWalraftError } from "../walraft_error.ts";
import type { TableCounts } from "./log_entries.ts";
import type { UndoPlan } from "./plan_undo.ts";
import { UndoRefused } from "./refusal.ts";
import type { Check, Write } from "./steps.ts";

export interface UndoResult {
  /** The plan's counts, without the skipped rows. */
  readonly tables: readonly TableCounts[];
  /** For each table, the rows that `keepEdited` skipped. */
  readonly skipped: readonly string[];
  /** The undo's own log entry. Undefined if it has none, or if the response to its commit was lost. */
  readonly index: number | undefined;
}

/** The number of rows that a message names. */
const NAMED_MAX = 20;

/** Ends a rehearsal's transaction. */
class Rehearsed extends Error {}

/**
 * @param isRehearsal whether to roll back at the end. A rehearsal fails in the same ways.
 * @throws UndoRefused
 */
export async function runUndo(
  database: Database,
  plan: UndoPlan,
  isRehearsal: boolean,
  options: CallOptions = {},
): Promise<UndoResult> {
  let skips = new Map<string, Found>();
  let index: number | undefined;
  const work = async (tx: Transaction): Promise<void> => {
    skips = await runSteps(tx, plan);
    if (isRehearsal) throw new Rehearsed();
  };
  try {
    await runTransaction(streamOptions(Database.targetOf(database), options), work, (at) => index = at);
  } catch (error) {
    if (isWalraftError(error, "constraint_failed")) throw new UndoRefused(error.message);
    if (!(error instanceof Rehearsed)) throw error;
  }
  const tables = plan.tables
    .map((each) => ({ ...each, updated: each.updated - (skips.get(each.table)?.count ?? 0) }))
    .filter(({ inserted, updated, deleted }) => inserted + updated + deleted > 0);
  return { tables, skipped: [...skips.values()].map(listOf), index: tables.length > 0 ? index : undefined };
}

interface Found {
  readonly count: number;
  /** The descriptions of the first rows. */
  readonly names: readonly string[];
}

/** Returns the skipped rows by table. */
async function runSteps(tx: Transaction, { steps }: UndoPlan): Promise<Map<string, Found>> {
  const skips = new Map<string, Found>();
  let violation: unknown;
  for (const step of steps) {
    if ("sql" in step) {
      const failure = await write(tx, step).catch((error) => {
        if (step.refusal === undefined || !isWalraftError(error, "sql_error")) throw error;
        throw new UndoRefused(step.refusal.problem, step.refusal.remedies);
      });
      violation ??= failure;
      continue;
    }
    const found = await find(tx, step);
    if (found.count === 0) continue;
    if (step.skipsIn === undefined) throw new UndoRefused(`${step.problem}: ${listOf(found)}`, step.remedies);
    const { count = 0, names = [] } = skips.get(step.skipsIn) ?? {};
    skips.set(step.skipsIn, { count: count + found.count, names: [...names, ...found.names] });
  }
  if (violation !== undefined) throw violation;
  return skips;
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

async function find(tx: Transaction, check: Check): Promise<Found> {
  const sql = `SELECT *, count(*) OVER () FROM (${check.rows}) LIMIT ${NAMED_MAX}`;
  const { rows } = await tx.run<SqlRowArray>(sql, [], { rows: "arrays" });
  return { count: Number(rows[0]?.[1] ?? 0), names: rows.map(([name]) => String(name)) };
}

function listOf({ count, names }: Found): string {
  return names.join(", ") + (count > names.length ? ` and ${count - names.length} more` : "");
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
