import type { Client } from "./client.ts";
import { matchDatabases } from "./database_patterns.ts";
import {
  concurrencyOf,
  type DatabaseOutcome,
  describeFailures,
  type EachDatabaseOptions,
  isClusterWide,
} from "./each_database.ts";
import type { QueryOptions, QueryResult, SqlRow, SqlStatement } from "./values/row_types.ts";
import { invalidArgument, isWalraftError, withMessage } from "./walraft_error.ts";

export interface QueryAllOptions extends EachDatabaseOptions, Pick<QueryOptions, "rows" | "integers"> {
  /** Reads each database separately at this level. By default, a cluster's databases are read at one log index. */
  readonly level?: "linearizable" | "index" | "stale" | undefined;
  /** Called when a database succeeds or fails. `left` is the number of databases after it. */
  readonly onProgress?: (
    outcome: { readonly database: string; readonly error?: Error },
    left: number,
  ) => void;
}

/** The result of a query in one database. */
export interface DatabaseRows<Row extends object = SqlRow> extends QueryResult<Row> {
  readonly database: string;
}

/** Implements `Client.queryAll`. It holds at most `concurrency` results that the caller has not taken. */
export async function* queryAll<Row extends object>(
  client: Client,
  patterns: readonly string[],
  statement: SqlStatement,
  { concurrency, onPatterns, onProgress, ...options }: QueryAllOptions,
): AsyncGenerator<DatabaseRows<Row>, void> {
  const ahead = concurrencyOf(concurrency);
  const clusters = await selectDatabases(client, patterns, { ...options, onPatterns });
  const names = [...clusters.keys()].sort();
  const reader = new SnapshotReader<Row>(client, statement, options as QueryOptions);
  const start = (database: string): Promise<DatabaseOutcome<QueryResult<Row>>> =>
    reader.read(database, clusters.get(database)).then(
      (result) => ({ database, result }),
      (error) => ({ database, error }),
    );
  const running = names.slice(0, ahead).map(start);
  const errors: Error[] = [];
  let first: Pick<DatabaseRows, "database" | "columns"> | undefined;
  let left = names.length;
  try {
    while (left > 0) {
      const { database, result, error: thrown } = await running.shift()!;
      options.signal?.throwIfAborted();
      if (--left >= ahead) running.push(start(names[names.length - left - 1 + ahead]!));
      // The database was dropped after it was listed.
      if (isWalraftError(thrown, "database_not_found") && !patterns.includes(database)) continue;
      // Every database would reject a write.
      if (isWalraftError(thrown, "read_only")) {
        throw withMessage(
          thrown,
          "Cannot query several databases with a statement that writes; use a migration",
        );
      }
      if (result !== undefined) first ??= { database, columns: result.columns };
      const error = thrown ?? differentColumns(result!.columns, first!);
      onProgress?.({ database, ...(error && { error }) }, left);
      if (error === undefined) yield { database, ...result! };
      else errors.push(new Error(`${database}: ${error.message}`, { cause: error }));
      if (isClusterWide(error)) break;
    }
  } finally {
    reader.close();
  }
  if (errors.length > 0) throw new AggregateError(errors, describeFailures("query", errors, left));
}

/** Returns the selected names, each with the name of its cluster if there are several. */
async function selectDatabases(
  client: Client,
  patterns: readonly string[],
  { onPatterns, level, signal, timeoutMs }: QueryAllOptions,
): Promise<Map<string, string | undefined>> {
  const listing = await client.databases({
    ...(level === "stale" && { level }),
    ...(signal && { signal }),
    ...(timeoutMs !== undefined && { timeoutMs }),
  });
  const { selected, ...report } = matchDatabases(listing, patterns);
  if (patterns.length === 0 || report.unmatched.length > 0) {
    const paused = report.paused.length === 0
      ? ""
      : `; patterns skip paused copies such as ${report.paused[0]}`;
    throw invalidArgument(
      `Cannot query: no database matches ${report.unmatched.join(" or ") || "an empty list"}${paused}`,
    );
  }
  onPatterns?.(report);
  return new Map([
    ...patterns.filter((pattern) => !pattern.includes("*")).map((name) => [name, undefined] as const),
    ...selected.map(({ name, cluster }) => [name, cluster] as const),
  ]);
}

function differentColumns(
  columns: readonly string[],
  first: Pick<DatabaseRows, "database" | "columns">,
): Error | undefined {
  if (JSON.stringify(columns) === JSON.stringify(first.columns)) return undefined;
  return invalidArgument(
    `The result has the columns (${columns.join(", ")}), but in ${first.database} it has ` +
      `(${first.columns.join(", ")}); name the columns in the query`,
  );
}

interface Snapshot {
  /** A client that follows no move, because an index means nothing in another cluster. */
  readonly client: Promise<Client>;
  /** Resolves to undefined until a query has succeeded. */
  index: Promise<number | undefined>;
}

/** Runs a statement in many databases. In each cluster, the first query that succeeds chooses the index. */
class SnapshotReader<Row extends object> {
  readonly #client: Client;
  readonly #statement: SqlStatement;
  readonly #options: QueryOptions;
  readonly #snapshots = new Map<string | undefined, Snapshot>();
  readonly #pinned: Client[] = [];

  constructor(client: Client, statement: SqlStatement, options: QueryOptions) {
    this.#client = client;
    this.#statement = statement;
    this.#options = options;
  }

  async read(database: string, cluster: string | undefined): Promise<QueryResult<Row>> {
    if (this.#options.level !== undefined) return await this.#query(this.#client, database, {});
    try {
      return await this.#readIn(this.#snapshotOf(cluster), database);
    } catch (error) {
      if (isWalraftError(error, "view_expired")) {
        throw withMessage(
          error,
          "The database's history no longer has the index at which the others were read; query again, or set " +
            "the level to linearizable to read each database separately",
        );
      }
      if (!isWalraftError(error, "database_moved") && !isWalraftError(error, "database_not_found")) {
        throw error;
      }
      // Only the present shows whether the database was dropped, or is now in another cluster.
      return await this.#query(this.#client, database, { level: "linearizable" });
    }
  }

  close(): void {
    for (const client of this.#pinned) client.close();
  }

  #readIn(snapshot: Snapshot, database: string): Promise<QueryResult<Row>> {
    const earlier = snapshot.index;
    const result = Promise.all([snapshot.client, earlier]).then(([client, asOf]) =>
      this.#query(client, database, asOf === undefined ? { level: "linearizable" } : { asOf })
    );
    snapshot.index = earlier.then((asOf) => asOf ?? result.then(({ index }) => index, () => undefined));
    return result;
  }

  #snapshotOf(cluster: string | undefined): Snapshot {
    const snapshot = this.#snapshots.get(cluster) ??
      { client: this.#clientOf(cluster), index: Promise.resolve(undefined) };
    this.#snapshots.set(cluster, snapshot);
    return snapshot;
  }

  async #clientOf(cluster: string | undefined): Promise<Client> {
    if (cluster === undefined) return this.#client;
    const { signal } = this.#options;
    const fleet = await this.#client.fleet(signal && { signal });
    const pinned = this.#client.pinned(fleet?.clusters.find(({ name }) => name === cluster));
    this.#pinned.push(pinned);
    return pinned;
  }

  /** Passes plain text, because `query` would run a generated statement even if it writes. */
  #query(client: Client, database: string, view: QueryOptions): Promise<QueryResult<Row>> {
    const { sql, params = [] } = this.#statement;
    return client.database(database).query<Row>(sql, params, { ...this.#options, ...view });
  }
}
