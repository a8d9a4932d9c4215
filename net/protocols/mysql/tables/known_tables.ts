import type { LogIndex } from "../../../../core/base/ids.ts";
import { catching, type MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import { RecentMap } from "../../../../core/base/collections/recent_map.ts";
import type { Databases } from "../../../../core/service/databases.ts";
import type { Sql } from "../../../../core/service/sql.ts";
import { type TableFacts, TableNeeded } from "../sql/table_facts.ts";
import { factsOf, withRestrictions } from "./table_columns.ts";

/**
 * How long a table definition is cached. A schema change invalidates the entry sooner, unless this node is a
 * spare or has not received the change.
 */
const KNOWN_MS = 1_000;
/** Bounds the memory that a node spends on definitions. */
const TABLES_KNOWN_MAX = 10_000;

interface Known {
  readonly facts: TableFacts;
  readonly untilMs: number;
  /** The `schemaIndex` before the definition was read. */
  readonly index: LogIndex | null;
  /** Set while a connection reads the definition again. */
  reloading?: Promise<void> | undefined;
}

type Node = Sql & Pick<Databases, "schemaIndex">;

interface Cache {
  /** The keys consist of the database and the table name. */
  readonly tables: RecentMap<string, Known>;
  /** Counts the times that a definition was replaced or evicted, or the cache was cleared. */
  changes: number;
}

/** Each node's cache. Connections share it, because many are short-lived. */
const CACHES = new WeakMap<Sql, Cache>();

/** Loads and caches the table definitions that translation needs. */
export class KnownTables {
  readonly #node: Node;
  readonly #cache: Cache;
  /** The definitions that were loaded for the current statement. They cannot expire while it is translated. */
  readonly #loaded = new Map<string, TableFacts>();
  readonly #isTemporary: (database: string, table: string) => boolean;
  #version = 0;
  #loadMs = 0;
  #needsCurrent = false;
  /** The state for which `#version` stands. */
  readonly #versioned = { database: "", index: null as LogIndex | null, changes: 0, untilMs: Infinity };

  constructor(node: Node, isTemporary: (database: string, table: string) => boolean = () => false) {
    this.#isTemporary = isTemporary;
    this.#node = node;
    const cache = CACHES.get(node) ?? { tables: new RecentMap<string, Known>(TABLES_KNOWN_MAX), changes: 0 };
    CACHES.set(node, this.#cache = cache);
  }

  get(database: string, name: string): TableFacts | undefined {
    const key = `${database}/${name}`;
    const loaded = this.#loaded.get(key);
    const versioned = this.#versioned;
    // The version covers only the cached definitions of one database, so any other lookup changes it.
    if (loaded !== undefined || database !== versioned.database) versioned.untilMs = -Infinity;
    if (loaded !== undefined) return loaded;
    const known = this.#valid(key, this.#node.schemaIndex(database));
    if (known !== undefined) versioned.untilMs = Math.min(versioned.untilMs, known.untilMs);
    return known?.facts;
  }

  /**
   * Returns a number that increases whenever a definition that `get` has returned may be outdated.
   * @param database the client's current database
   */
  versionIn(database: string): number {
    const versioned = this.#versioned;
    const index = this.#node.schemaIndex(database);
    const { changes } = this.#cache;
    const isSame = database === versioned.database && index === versioned.index && index !== null &&
      changes === versioned.changes && versioned.untilMs > performance.now();
    if (isSame) return this.#version;
    Object.assign(versioned, { database, index, changes, untilMs: Infinity });
    return ++this.#version;
  }

  #valid(key: string, index: LogIndex | null): Known | undefined {
    if (index === 0 && this.#needsCurrent) return undefined;
    const known = this.#cache.tables.get(key);
    return known?.index === index && index !== null && known.untilMs > performance.now() ? known : undefined;
  }

  /** Clears the cache when a client changes the schema. */
  forget(): void {
    this.#cache.tables.clear();
    this.#cache.changes++;
  }

  /** Calls `translate` until it no longer throws TableNeeded, and loads each table that it asks for. */
  withTables<T>(translate: () => T): MaybePromise<T> {
    return catching(translate, async (error) => {
      if (!(error instanceof TableNeeded)) throw error;
      try {
        const startMs = performance.now();
        await this.#loadInTurn(error);
        this.#loadMs += performance.now() - startMs;
        return await this.withTables(translate);
      } finally {
        this.#loaded.clear();
      }
    });
  }

  /** Returns the time spent loading definitions since the last call. It counts toward the statement's timeout. */
  takeLoadMs(): number {
    const loadMs = this.#loadMs;
    this.#loadMs = 0;
    return loadMs;
  }

  /** Like `withTables`, but a node without a copy reads each definition again, because it cannot see a change. */
  async withCurrentTables<T>(translate: () => T): Promise<T> {
    this.#needsCurrent = true;
    try {
      return await this.withTables(translate);
    } finally {
      this.#needsCurrent = false;
    }
  }

  /** Lets one connection reload an expired definition, which the others then find in the cache. */
  async #loadInTurn(needed: TableNeeded): Promise<void> {
    const known = this.#cache.tables.get(`${needed.database}/${needed.table}`);
    if (known?.reloading !== undefined) await known.reloading;
    const loading = this.#load(needed);
    if (known === undefined || known.reloading !== undefined) return await loading;
    await (known.reloading = loading.finally(() => known.reloading = undefined));
  }

  async #load({ database, table }: TableNeeded): Promise<void> {
    const key = `${database}/${table}`;
    const index = this.#node.schemaIndex(database);
    const valid = this.#valid(key, index)?.facts;
    const known = this.#cache.tables.get(key);
    const isTemporary = this.#isTemporary(database, table);
    const own = valid ?? await factsOf(this.#node, database, table, known?.facts, isTemporary);
    // A spare or a relaying node has no copy, so its index stays 0 while other tables change.
    const isCurrent = own === known?.facts && index === known.index && index !== null && index !== 0;
    const facts = isCurrent || isTemporary ? own : await withRestrictions(this.#node, database, own);
    this.#loaded.set(key, facts);
    if (valid !== undefined) return;
    // A missing table is not cached, because another client may create it at any moment.
    if (facts.columns.length === 0) return;
    const gone = this.#cache.tables.set(key, { facts, untilMs: performance.now() + KNOWN_MS, index });
    if (gone !== undefined && (gone.facts !== facts || gone.index !== index)) this.#cache.changes++;
  }
}
