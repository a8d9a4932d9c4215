import type { Client } from "./client.ts";
import { matchDatabases, type PatternReport } from "./database_patterns.ts";
import type { CallOptions } from "./values/row_types.ts";
import { invalidArgument, isWalraftError, type WalraftErrorCode } from "./walraft_error.ts";

export interface EachDatabaseOptions extends CallOptions {
  /** How many databases to process concurrently. The default of 4 leaves capacity for the cluster's other work. */
  readonly concurrency?: number | undefined;
  /** Called before the work starts if any pattern contains `*`. */
  readonly onPatterns?: ((report: PatternReport) => void) | undefined;
}

/**
 * The work to do for one database. `isNamed` is true if the caller named the database instead of matching it
 * with a pattern. A named database may not exist yet.
 */
export type DatabaseWork<Result> = (database: string, isNamed: boolean) => Promise<Result>;

/** The outcome for one database. Exactly one of `result` and `error` is set. */
export interface DatabaseOutcome<Result> {
  readonly database: string;
  readonly result?: Result;
  readonly error?: Error;
}

const CONCURRENCY_DEFAULT = 4;
const CONCURRENCY_MAX = 64;
/** The maximum number of failures listed in the error message. The `errors` property has all of them. */
const NAMED_MAX = 10;

/**
 * Errors that affect the whole cluster. Such an error stops the run, because every remaining database would
 * otherwise time out in turn.
 */
const CLUSTER_WIDE_CODES: ReadonlySet<WalraftErrorCode> = new Set<WalraftErrorCode>([
  "network_error",
  "tls_error",
  "origin_refused",
  "unauthorized",
  "wrong_cluster",
  "no_leader",
  "no_quorum",
  "disk_full",
]);

/**
 * Runs `work` on many databases, several at a time, and continues after failures.
 *
 * @param databases names, or wildcard patterns that match existing databases; see `matchDatabases`
 * @param verb the action for error messages, such as "migrate"
 * @param onOutcome called when a database succeeds or fails, with the number of databases not yet started
 * @throws AggregateError if any database failed
 */
export async function eachDatabase<Result>(
  client: Client,
  databases: string | readonly string[],
  verb: string,
  { concurrency: given, onPatterns, ...call }: EachDatabaseOptions,
  work: DatabaseWork<Result>,
  onOutcome: (outcome: DatabaseOutcome<Result>, left: number) => void,
): Promise<void> {
  const concurrency = concurrencyOf(given);
  const patterns = [databases].flat() as string[];
  const named = new Set(patterns.filter((pattern) => !pattern.includes("*")));
  let names = [...named];
  const addMatches = async (onReport?: typeof onPatterns): Promise<void> => {
    if (patterns.every((pattern) => named.has(pattern))) return;
    const { selected, ...report } = matchDatabases(await client.databases(call), patterns);
    names = [...new Set([...names, ...selected.map(({ name }) => name).sort()])];
    onReport?.(report);
  };
  const errors: Error[] = [];
  let next = 0;
  let isStopped = false;
  const proceed = async (): Promise<void> => {
    while (!isStopped && next < names.length) {
      const database = names[next++] as string;
      try {
        const result = await work(database, named.has(database));
        onOutcome({ database, result }, names.length - next);
      } catch (thrown) {
        // The database was dropped after it was listed, so there is nothing to do.
        if (!named.has(database) && isWalraftError(thrown, "database_not_found")) continue;
        const error = thrown as Error;
        errors.push(new Error(`${database}: ${error.message}`, { cause: error }));
        onOutcome({ database, error }, names.length - next);
        if (isClusterWide(error)) isStopped = true;
      }
      if (call.signal?.aborted) isStopped = true;
    }
  };
  await addMatches(onPatterns);
  await Promise.all(Array.from({ length: concurrency }, proceed));
  // Databases may have been copied from a template before its turn. Later copies already have the change.
  // After a failure, the caller has to rerun anyway.
  if (!isStopped && errors.length === 0) await addMatches();
  await Promise.all(Array.from({ length: concurrency }, proceed));
  call.signal?.throwIfAborted();
  if (errors.length === 0) return;
  const failures = describeFailures(verb, errors, names.length - next);
  throw new AggregateError(errors, `${failures}\nFix the cause and ${verb} again; completed work is kept`);
}

/** Validates the option and applies its default. */
export function concurrencyOf(concurrency: number = CONCURRENCY_DEFAULT): number {
  if (Number.isInteger(concurrency) && concurrency >= 1 && concurrency <= CONCURRENCY_MAX) return concurrency;
  throw invalidArgument(`concurrency must be an integer from 1 to ${CONCURRENCY_MAX}, not ${concurrency}`);
}

export function isClusterWide(error: unknown): boolean {
  return isWalraftError(error) && CLUSTER_WIDE_CODES.has(error.code);
}

export function describeFailures(verb: string, errors: readonly Error[], notTried: number): string {
  const named = errors.slice(0, NAMED_MAX).map(({ message }) => `\n  ${message}`).join("");
  const more = errors.length > NAMED_MAX ? `\n  and ${errors.length - NAMED_MAX} more` : "";
  const left = notTried === 0 ? "" : `, and ${notTried} were not tried`;
  return `Cannot ${verb} ${errors.length} of the databases${left}:${named}${more}`;
}
