/**
 * Finds the line of the file that caused a constraint error. SQLite's error names only the constraint, not
 * the row.
 */
import type { CallOptions, Database, SqlStatement } from "../client/mod.ts";
import { isWalraftError, type WalraftError, withMessage } from "../client/walraft_error.ts";

/** The steps that copy staged rows into the table. */
interface CopySteps {
  readonly table: string;
  /** The quoted name of the staging table, which has a `line` column. */
  readonly staging: string;
  prepare(defersForeignKeys: boolean): readonly SqlStatement[];
  /** Returns the statement that copies staged rows, starting after row `from` and ending with row `to`. */
  copy(from: number, to: number): SqlStatement;
  /** The number of the last row in each slice. A slice is small enough to copy with one statement. */
  readonly ends: readonly number[];
}

const PREFIX = /^(?:Statement \d+ of \d+: )?(?:Cannot (?:run the statement|commit[^:]*): )?/;

const problemOf = (error: Error): string => error.message.replace(PREFIX, "");

export const isRejectedRow = (error: unknown): error is WalraftError =>
  isWalraftError(error) && (error.code === "constraint_failed" || /datatype mismatch/.test(error.message));

/** Rewrites an error to give the file's line instead of the statement's position. */
export function rejectedRowError(error: WalraftError, file: string, line: number | undefined): WalraftError {
  const place = line === undefined ? "" : `line ${line}: `;
  return withMessage(error, `Cannot import ${file}: ${place}${problemOf(error)}; nothing was imported`);
}

/**
 * Finds the line of the rejected row. This function repeats the copy in a transaction that is always rolled
 * back, and does a binary search within the failing slice of rows. A failed copy changes nothing, so the
 * search can resume after the last successful one. Each row is therefore copied only about twice.
 * @returns undefined if the same failure does not occur again
 */
export async function findRejectedLine(
  database: Pick<Database, "transaction">,
  error: Error,
  steps: CopySteps,
  options: Pick<CallOptions, "signal" | "timeoutMs">,
): Promise<number | undefined> {
  const isForeignKey = /FOREIGN KEY/.test(error.message);
  let line: number | undefined;
  await database.transaction(async (tx) => {
    if (isForeignKey) {
      // Give up if the table references itself. This search does not defer foreign key checks, so it would
      // mistake a valid reference to a later row for the failure.
      const selfReference = `SELECT 1 FROM pragma_foreign_key_list(?1) WHERE "table" = ?1 COLLATE NOCASE`;
      if ((await tx.query(selfReference, [steps.table])).rows.length > 0) throw error;
    }
    for (const { sql, params } of steps.prepare(!isForeignKey)) await tx.run(sql, params);
    const fails = async (from: number, to: number): Promise<boolean> => {
      // A batch of several statements is atomic. A single one keeps its earlier rows after ON CONFLICT FAIL or RAISE(FAIL).
      return await tx.batch([steps.copy(from, to), "SELECT 1"]).then(() => false, (thrown: unknown) => {
        const isSame = isRejectedRow(thrown) &&
          (isForeignKey ? /FOREIGN KEY/.test(thrown.message) : problemOf(thrown) === problemOf(error));
        if (isSame) return true;
        throw thrown;
      });
    };
    let copied = 0;
    for (let end of steps.ends) {
      if (!await fails(copied, end)) {
        copied = end;
        continue;
      }
      while (end - copied > 1) {
        const middle = Math.floor((copied + end) / 2);
        if (await fails(copied, middle)) end = middle;
        else copied = middle;
      }
      const found = await tx.query<{ line: number }>(`SELECT line FROM ${steps.staging} WHERE rowid = ?`, [
        end,
      ]);
      line = found.rows[0]?.line;
      break;
    }
    throw error;
  }, options).catch(() => {});
  return line;
}
