/** `walraft/drizzle`: a Drizzle driver that sends its queries through the client. */
import { type entityKind, sql } from "drizzle-orm";
import type { BatchItem, BatchResponse } from "drizzle-orm/batch";
import * as core from "drizzle-orm/sqlite-core";
import { SQLiteProxyTransaction } from "drizzle-orm/sqlite-proxy";
import type { Database } from "../database.ts";
import type { Transaction } from "../transactions/transaction.ts";
import type { CallOptions } from "../values/row_types.ts";
import { knownOptions } from "../values/option_checks.ts";
import { amended, invalidArgument, isWalraftError } from "../walraft_error.ts";
import { setupV0, setupV1 } from "./drizzle_sessions.ts";
import {
  type AnySchema,
  type ArrayResult,
  type BaseDatabase,
  type BaseTransaction,
  type Config,
  exportOf,
  installedMajorVersion,
  type NoSchema,
  type Setup,
} from "./drizzle_version.ts";
import { emptyIfMissing } from "./missing_database.ts";
import { type Level, NestedTransactions } from "./nested_transactions.ts";
import { requireDatabase } from "./require_database.ts";

type Schema = AnySchema;

/** The result of a write without `returning()`. */
export type RunResult = ArrayResult;

export type WalraftTransaction<S extends Schema = NoSchema> = BaseTransaction<S>;

export interface TransactionConfig extends core.SQLiteTransactionConfig, CallOptions {
  /** Runs the callback again if the transaction is lost, as `Database.transaction` does. */
  readonly rerun?: boolean;
}

interface BaseClass {
  readonly [entityKind]: string;
  new <S extends Schema>(kind: "async", dialect: unknown, session: unknown, schema: unknown): BaseDatabase<S>;
}

/** A savepoint takes the write lock. */
const TAKE_LOCK = ["SAVEPOINT _walraft_lock", "RELEASE _walraft_lock"];

/** An unsupported version may have neither class. The import must still succeed, so that `drizzle` can report that. */
const Base: BaseClass = Reflect.get(core, "SQLiteAsyncDatabase") ?? exportOf(core, "BaseSQLiteDatabase") ??
  Object;

/** `drizzle(connect(urls, { database: "shop" }), { schema })`, or `{ relations }` in Drizzle 1. */
export function drizzle<S extends Schema = NoSchema>(
  database: Database,
  config: Config<S> = {},
): WalraftDatabase<S> {
  return new WalraftDatabase(requireDatabase(database, "drizzle"), config);
}

export class WalraftDatabase<S extends Schema = NoSchema> extends Base<S> {
  readonly $client: Database;
  readonly #setup: Setup;

  /** Do not call this directly. Use `drizzle`. */
  constructor(database: Database, config: Config<S>) {
    const setup = installedMajorVersion() === 0 ? setupV0(config) : setupV1(config);
    super("async", setup.dialect, setup.newSession(emptyIfMissing(database)), setup.schema);
    this.$client = database;
    this.#setup = setup;
    if (config.cache !== undefined) this.$cache = withInvalidate(config.cache);
  }

  /** Runs the queries atomically in one request, which is retried after a failover. */
  async batch<Item extends BatchItem<"sqlite">, Items extends readonly [Item, ...Item[]]>(
    queries: Items,
  ): Promise<BatchResponse<Items>> {
    return await this.#setup.newSession(this.$client).batch(queries as never) as BatchResponse<Items>;
  }

  /** The transaction takes the write lock at its first statement, unless it is `deferred` or has `rerun`. */
  override async transaction<T>(
    work: (tx: WalraftTransaction<S>) => Promise<T>,
    config: TransactionConfig = {},
  ): Promise<T> {
    const { rerun, behavior, ...options } = checked(config);
    if (rerun) {
      return await this.$client.transaction(async (tx) => {
        if (behavior !== undefined && behavior !== "deferred") await tx.batch(TAKE_LOCK);
        return await runCallback(this.#setup, tx, work);
      }, options);
    }
    const tx = await this.$client.begin({
      ...options,
      mode: behavior === "deferred" ? behavior : "immediate",
    });
    try {
      const value = await runCallback(this.#setup, tx, work);
      await tx.commit();
      return value;
    } catch (cause) {
      await tx.rollback().catch((error) => {
        // The node may have ended the transaction during a long wait, whose error explains more.
        if (!isWalraftError(cause, "timeout")) throw amended(error, { cause });
      });
      throw cause;
    }
  }
}

/** Drizzle's own nested transactions share a savepoint name with their siblings, so this function replaces them. */
function runCallback<S extends Schema, T>(
  { dialect, schema, newSession }: Setup,
  tx: Transaction,
  work: (tx: WalraftTransaction<S>) => Promise<T>,
): Promise<T> {
  const nested = new NestedTransactions(tx, (target, text) => newSession(target).run(sql.raw(text)));
  const handleOf = (level: Level): WalraftTransaction<S> => {
    const args = ["async", dialect, newSession(nested.targetOf(level)), schema, level.path.length - 1];
    const transaction = (inner: typeof work): Promise<T> =>
      nested.nest(level, (child) => inner(handleOf(child)));
    return Object.assign(Reflect.construct(SQLiteProxyTransaction, args), { transaction });
  };
  return nested.run((root) => work(handleOf(root)));
}

/** @throws WalraftError invalid_argument */
function checked(given: TransactionConfig): TransactionConfig {
  const known = ["rerun", "behavior", "timeoutMs", "signal"];
  const config: TransactionConfig = knownOptions("transaction", given, known);
  const { rerun = false, behavior = "immediate" } = config;
  if (typeof rerun !== "boolean") throw invalidArgument(`Cannot use "${rerun}" as rerun: pass a boolean`);
  if (["deferred", "immediate", "exclusive"].includes(behavior)) return config;
  throw invalidArgument(`Cannot use "${behavior}" as behavior: use deferred, immediate or exclusive`);
}

/**
 * Returns the cache with an added `invalidate`, like Drizzle's own drivers, but without modifying it. That is an ordinary
 * property of a separate object, so that a test can replace it or spy on it.
 */
function withInvalidate(cache: NonNullable<Config<NoSchema>["cache"]>): WalraftDatabase["$cache"] {
  const added = { invalidate: (...args: Parameters<typeof cache.onMutate>) => cache.onMutate(...args) };
  const ownerOf = (name: string | symbol): object => name === "invalidate" ? added : cache;
  return new Proxy(cache, {
    get(_, name): unknown {
      const value: unknown = Reflect.get(ownerOf(name), name);
      const isMethod = typeof value === "function" && name !== "constructor" && name !== "invalidate";
      return isMethod ? value.bind(cache) : value;
    },
    set: (_, name, value) => Reflect.set(ownerOf(name), name, value),
    has: (_, name) => name in ownerOf(name),
    deleteProperty: (_, name) => Reflect.deleteProperty(ownerOf(name), name),
    defineProperty: (_, name, descriptor) => Reflect.defineProperty(ownerOf(name), name, descriptor),
    getOwnPropertyDescriptor: (_, name) => Reflect.getOwnPropertyDescriptor(ownerOf(name), name),
    ownKeys: () => [
      ...new Set([cache, ...Object.isExtensible(cache) ? [added] : []].flatMap(Reflect.ownKeys)),
    ],
  }) as never;
}
