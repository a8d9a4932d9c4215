import type { Client } from "./client.ts";
import { matchDatabases, type PatternReport } from "./database_patterns.ts";
import type { CallOptions } from "./values/row_types.ts";
import { invalidArgument, isWalraftError, type WalraftErrorCode } from "./walraft_error.ts";

export interface EachDatabaseOptions extends CallOptions {
  /** Databases that are worked on at the same time. Default 4: the others of the cluster still get their turn. */
  readonly concurrency?: number | undefined;
  /** Called before the work starts, if there are patterns with `*`. */
  readonly onPatterns?: ((report: PatternReport) => void) | undefined;
}

/** What is done to a database. @param isNamed it was named, and not found by a pattern: then it may have to be made */
export type DatabaseWork<Result> = (database: string, isNamed: boolean) => Promise<Result>;

/** Exactly one of `result` and `error` is there. */
export interface DatabaseOutcome<Result> {
  readonly database: string;
  readonly result?: Result;
  readonly error?: Error;
}

const CONCURRENCY_DEFAULT = 4;
const CONCURRENCY_MAX = 64;
/** More would hide the message behind them; `errors` has all. */
const NAMED_MAX = 10;

/** They concern all databases: the next ones would only fail as well, each after its time limit. */
const OF_THE_CLUSTER: ReadonlySet<WalraftErrorCode> = new Set<WalraftErrorCode>([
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
 * Does the same to many databases, some at a time. After a failure the others go on.
 *
 * @param databases names, or patterns with `*` for existing databases; see `matchDatabases`
 * @param verb for errors, such as "migrate"
 * @param onOutcome called when a database is done or has failed, with the number of those that were not begun
 * @throws AggregateError when one has failed
 */
export async function eachDatabase<Result>(
  client: Client,
  databases: string | readonly string[],
  verb: string,
  { concurrency = CONCURRENCY_DEFAULT, onPatterns, ...call }: EachDatabaseOptions,
  work: DatabaseWork<Result>,
  onOutcome: (outcome: DatabaseOutcome<Result>, left: number) => void,
): Promise<void> {
  if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > CONCURRENCY_MAX) {
    throw invalidArgument(`concurrency must be an integer from 1 to ${CONCURRENCY_MAX}, not ${concurrency}`);
  }
  const patterns = [databases].flat() as string[];
  const named = new Set(patterns.filter((pattern) => !pattern.includes("*")));
  let found: string[] = [];
  if (patterns.some((pattern) => !named.has(pattern))) {
    const { selected, ...report } = matchDatabases(await client.databases(call), patterns);
    found = selected.map(({ name }) => name).sort();
    onPatterns?.(report);
  }
  const names = [...new Set([...named, ...found])];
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
        // Somebody has dropped it meanwhile: nothing is left to do.
        if (!named.has(database) && isWalraftError(thrown, "database_not_found")) continue;
        const error = thrown as Error;
        errors.push(new Error(`${database}: ${error.message}`, { cause: error }));
        onOutcome({ database, error }, names.length - next);
        if (isWalraftError(error) && OF_THE_CLUSTER.has(error.code)) isStopped = true;
      }
      if (call.signal?.aborted) isStopped = true;
    }
  };
  await Promise.all(Array.from({ length: concurrency }, proceed));
  call.signal?.throwIfAborted();
  if (errors.length > 0) throw failure(verb, errors, names.length - next);
}

function failure(verb: string, errors: readonly Error[], notTried: number): AggregateError {
  const named = errors.slice(0, NAMED_MAX).map(({ message }) => `\n  ${message}`).join("");
  const more = errors.length > NAMED_MAX ? `\n  and ${errors.length - NAMED_MAX} more` : "";
  const left = notTried === 0 ? "" : `, and ${notTried} were not tried`;
  return new AggregateError(
    errors,
    `Cannot ${verb} ${errors.length} of the databases${left}:${named}${more}\n` +
      `Mend the cause and ${verb} again: what is done stays done`,
  );
}
