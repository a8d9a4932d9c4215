import type { Authorizer, AuthorizerVerdict } from "../engine.ts";
import { rejectPragma } from "./pragma_policy.ts";

/** Authorizer actions (https://sqlite.org/c3ref/c_alter_table.html). */
const Action = {
  createIndex: 1,
  createTable: 2,
  createTempIndex: 3,
  createTempTable: 4,
  createTempTrigger: 5,
  createTempView: 6,
  createTrigger: 7,
  createView: 8,
  delete: 9,
  dropIndex: 10,
  dropTable: 11,
  dropTempIndex: 12,
  dropTempTable: 13,
  dropTempTrigger: 14,
  dropTempView: 15,
  dropTrigger: 16,
  dropView: 17,
  insert: 18,
  pragma: 19,
  read: 20,
  transaction: 22,
  update: 23,
  attach: 24,
  detach: 25,
  alterTable: 26,
  analyze: 28,
  createVirtualTable: 29,
  dropVirtualTable: 30,
  function: 31,
  savepoint: 32,
} as const;

/** Actions that may invalidate compiled statements. */
const SCHEMA_CHANGES: ReadonlySet<number> = new Set([
  Action.createIndex,
  Action.createTable,
  Action.createTempIndex,
  Action.createTempTable,
  Action.createTempTrigger,
  Action.createTempView,
  Action.createTrigger,
  Action.createView,
  Action.dropIndex,
  Action.dropTable,
  Action.dropTempIndex,
  Action.dropTempTable,
  Action.dropTempTrigger,
  Action.dropTempView,
  Action.dropTrigger,
  Action.dropView,
  Action.alterTable,
  Action.createVirtualTable,
  Action.dropVirtualTable,
]);

/** Actions whose first argument names the object being created, changed, read or written. */
const NAMES_FIRST: ReadonlySet<number> = new Set([
  ...SCHEMA_CHANGES,
  Action.delete,
  Action.insert,
  Action.read,
  Action.update,
]);

/** Actions whose second argument is a table. */
const NAMES_SECOND: ReadonlySet<number> = new Set([
  Action.createIndex,
  Action.createTempTrigger,
  Action.createTrigger,
  Action.dropIndex,
  Action.dropTrigger,
  Action.alterTable,
]);

/** Actions that change an existing table. The table name is the first argument, except for ALTER TABLE. */
const TABLE_CHANGES: ReadonlySet<number> = new Set([
  Action.delete,
  Action.dropTable,
  Action.insert,
  Action.update,
  Action.alterTable,
]);
const NO_TABLES: readonly string[] = [];

const RANDOM_FUNCTION = /^random(blob)?$/i;
const COUNTER_FUNCTION = /^(last_insert_rowid|(total_)?changes)$/i;
const SCHEMA_TABLE = /^sqlite_(temp_)?master$/;
const PRAGMA_TABLE = /^pragma_/i;
const RAW_PAGE_TABLE = /^(sqlite_dbpage|dbstat)$/i;

/** Names reserved for walraft, including the shadow tables of a virtual table named `walraft`. */
const RESERVED_NAME = /^(sqlite_)?walraft(_|$)/i;

/** The table-valued functions in walraft's SQL. A temporary table or view with such a name would replace one. */
const TABLE_FUNCTION = /^(jsonb?_(each|tree)$|pragma_)/i;

/** The system tables that any client may read. Only built-in procedures write to them (`procedures/built_in/`). */
const READABLE_NAME = /^sqlite_walraft_(modules|jobs|timers|cron|cache)$/i;

/** A change of rows in a compiled statement. An UPDATE has one for each assigned column. */
export interface RowAccess {
  readonly event: "INSERT" | "UPDATE" | "DELETE";
  readonly table: string;
  readonly column: string;
  /** The trigger that makes the change. It is empty for the statement itself and for foreign key actions. */
  readonly trigger: string;
}

const ROW_EVENTS: ReadonlyMap<number, RowAccess["event"]> = new Map([
  [Action.insert, "INSERT"],
  [Action.update, "UPDATE"],
  [Action.delete, "DELETE"],
]);
const NO_WRITES: readonly RowAccess[] = [];

/** The accesses that the authorizer observed while one statement was compiled. */
export interface StatementFacts {
  /** Whether the authorizer was called at all. VACUUM never calls it. */
  readonly hasAccess: boolean;
  /** Whether the statement may insert or update permanent rows or schema objects. */
  readonly adds: boolean;
  readonly changesSchema: boolean;
  readonly createsTemporary: boolean;
  /** The permanent tables whose rows or columns the statement changes. May contain duplicates. */
  readonly changedTables: readonly string[];
  /** The row changes outside SQLite's internal tables, in order of compilation. The statement's own come first. */
  readonly writes: readonly RowAccess[];
  /**
   * Whether this is ALTER TABLE. A rename needs an extra check, because the authorizer does not receive the
   * new table name.
   */
  readonly altersTable: boolean;
  /** Whether the statement runs a trigger or view, and so could execute RAISE(FAIL). */
  readonly hasInner: boolean;
  /** Whether this is a PRAGMA. PRAGMAs must not be cached, because some take effect during compilation. */
  readonly isPragma: boolean;
  /**
   * The savepoint operation, if any. Savepoint statements must not be cached, because they are allowed only
   * inside a transaction and a cache hit skips that check.
   */
  readonly savepoint: "BEGIN" | "RELEASE" | "ROLLBACK" | undefined;
  /** A function in the statement, such as `random`, whose result differs from call to call. */
  readonly volatileFunction: string | undefined;
  /** The triggers and views that call a counter function, such as `changes()`. An empty name is the statement itself. */
  readonly counterCallers: readonly string[];
  /** Whether the statement reads raw pages, including the database header. */
  readonly readsRawPages: boolean;
  /** Whether the statement reads a table-valued PRAGMA function. */
  readonly readsPragma: boolean;
  /** Whether the statement, or one of its views or triggers, uses LIKE. Indexes and constraints do not count. */
  readonly callsLike: boolean;
}

/**
 * The triggers that must have no effect, by name. The value is the part of the trigger that is compiled as NULL:
 * its `GUARD`, or every column that it reads, so that its UPDATE matches no row.
 */
export type SkippedTriggers = ReadonlyMap<string, "guard" | "columns">;

type Mode = "user" | "transaction" | "internal" | "vacuum" | "unrestricted";

/**
 * Decides what a statement may do. The policy runs as SQLite's authorizer, so comments, quoting and unusual
 * names cannot evade it. It also covers SQL that SQLite compiles at run time, such as the queries that a
 * virtual table runs on other tables.
 */
export class StatementPolicy {
  #mode: Mode = "user";
  #rejection: string | undefined;
  #hasAccess = false;
  #adds = false;
  #changesSchema = false;
  #createsTemporary = false;
  #changedTables = NO_TABLES;
  #writes: RowAccess[] | undefined;
  #altersTable = false;
  #hasInner = false;
  #isPragma = false;
  #savepoint: StatementFacts["savepoint"];
  #volatileFunction: string | undefined;
  #counterCallers = NO_TABLES;
  #readsRawPages = false;
  #readsPragma = false;
  #callsLike = false;
  readonly #isVolatile: (name: string) => boolean;
  /**
   * The number of PRAGMAs that users' statements have compiled. A table-valued PRAGMA function compiles one
   * each time it runs. `data_version` does not count, because FTS5 uses it internally.
   */
  pragmaCount = 0;
  /** The number of permanent tables for which ANALYZE has been compiled. */
  analyzedCount = 0;
  /** Whether a statement may have written to the temporary database. The writer clears this flag. */
  usesTemporary = false;
  skippedTriggers: SkippedTriggers | undefined;
  /** Receives each column that a compiled statement reads, and the trigger or view that reads it, if any. */
  onRead: ((table: string, column: string, inner: string) => void) | undefined;

  /** @param isVolatile identifies the added functions that are not deterministic */
  constructor(isVolatile: (name: string) => boolean = () => false) {
    this.#isVolatile = isVolatile;
  }

  readonly authorize: Authorizer = (action, first, second, database, inner): AuthorizerVerdict => {
    this.#hasAccess = true;
    if (this.#mode === "internal" && !isUserTriggerAccess(action, first, inner)) return "allow";
    const isTemporary = (action === Action.alterTable ? first : database) === "temp";
    if (isTemporary) {
      // The action is not enough: SQLite reports `CREATE TRIGGER temp.x` as the creation of a permanent trigger.
      this.#createsTemporary ||= action === Action.insert && SCHEMA_TABLE.test(first);
      this.usesTemporary ||= this.#createsTemporary || action === Action.pragma;
    } else this.#adds ||= action === Action.insert || action === Action.update;
    this.#changesSchema ||= SCHEMA_CHANGES.has(action);
    this.#altersTable ||= action === Action.alterTable;
    if (TABLE_CHANGES.has(action) && !isTemporary) {
      this.#changedTables = [...this.#changedTables, action === Action.alterTable ? second : first];
    }
    const event = ROW_EVENTS.get(action);
    if (event !== undefined && !first.startsWith("sqlite_")) {
      (this.#writes ??= []).push({ event, table: first, column: second, trigger: inner });
    }
    if (action === Action.analyze && !isTemporary) this.analyzedCount++;
    this.#hasInner ||= inner !== "";
    this.#isPragma ||= action === Action.pragma;
    if (action === Action.pragma && first !== "data_version") this.pragmaCount++;
    if (action === Action.function && (RANDOM_FUNCTION.test(second) || this.#isVolatile(second))) {
      this.#volatileFunction = second;
    }
    if (
      action === Action.function && COUNTER_FUNCTION.test(second) && !this.#counterCallers.includes(inner)
    ) {
      this.#counterCallers = [...this.#counterCallers, inner];
    }
    this.#readsRawPages ||= action === Action.read && RAW_PAGE_TABLE.test(first);
    this.#readsPragma ||= action === Action.read && PRAGMA_TABLE.test(first);
    if (action === Action.read) this.onRead?.(first, second, inner);
    this.#callsLike ||= action === Action.function && second === "like";
    if (action === Action.savepoint) this.#savepoint = first as StatementFacts["savepoint"];
    const rejection = this.#reject(action, first, second, database);
    if (rejection === undefined) return this.#isSkipped(action, second, inner) ? "ignore" : "allow";
    this.#rejection ??= rejection;
    return "deny";
  };

  #isSkipped(action: number, name: string, trigger: string): boolean {
    const part = this.skippedTriggers?.get(trigger);
    if (part === "columns") return action === Action.read;
    return part === "guard" && action === Action.function && name === "last_insert_rowid";
  }

  #reject(action: number, first: string, second: string, database: string): string | undefined {
    if (this.#mode === "unrestricted") return undefined;
    if (this.#mode === "vacuum") return rejectInVacuum(action, first);
    if (this.#mode === "transaction") {
      if (action === Action.savepoint) return isReservedName(second) ? reserved(second) : undefined;
      if (action === Action.transaction) {
        return `${first} is not allowed here; end the transaction with the commit or rollback call`;
      }
    }
    return reject(action, first, second, database);
  }

  /** Resets the recorded facts. Must be called before each statement is compiled. */
  begin(): void {
    this.#rejection = undefined;
    this.#hasAccess = false;
    this.#adds = false;
    this.#changesSchema = false;
    this.#createsTemporary = false;
    this.#changedTables = NO_TABLES;
    this.#writes = undefined;
    this.#altersTable = false;
    this.#hasInner = false;
    this.#isPragma = false;
    this.#savepoint = undefined;
    this.#volatileFunction = undefined;
    this.#counterCallers = NO_TABLES;
    this.#readsRawPages = false;
    this.#readsPragma = false;
    this.#callsLike = false;
  }

  facts(): StatementFacts {
    return {
      hasAccess: this.#hasAccess,
      adds: this.#adds,
      changesSchema: this.#changesSchema,
      createsTemporary: this.#createsTemporary,
      changedTables: this.#changedTables,
      writes: this.#writes?.slice() ?? NO_WRITES,
      altersTable: this.#altersTable,
      hasInner: this.#hasInner,
      isPragma: this.#isPragma,
      savepoint: this.#savepoint,
      volatileFunction: this.#volatileFunction,
      counterCallers: this.#counterCallers,
      readsRawPages: this.#readsRawPages,
      readsPragma: this.#readsPragma,
      callsLike: this.#callsLike,
    };
  }

  /** The reason for the first denial since `begin`, if any. */
  get rejection(): string | undefined {
    return this.#rejection;
  }

  /** Runs walraft's internal statements, which bypass the policy. */
  internally<T>(work: () => T): T {
    return this.#in("internal", work);
  }

  /** Runs a statement inside an interactive transaction, where savepoints are allowed. */
  inTransaction<T>(work: () => T): T {
    return this.#in("transaction", work);
  }

  /** Runs VACUUM, which attaches a temporary database and copies every table into it. */
  inVacuum<T>(work: () => T): T {
    return this.#in("vacuum", work);
  }

  /** Records the facts of statements, but allows them all. Only a command's private file may use this mode. */
  unrestricted<T>(work: () => T): T {
    return this.#in("unrestricted", work);
  }

  #in<T>(mode: Mode, work: () => T): T {
    const before = this.#mode;
    this.#mode = mode;
    try {
      return work();
    } finally {
      this.#mode = before;
    }
  }
}

/**
 * Whether a user's trigger is accessing a system table. An internal statement can fire such a trigger through
 * a foreign key action. The trigger must still obey the policy.
 * @param inner the trigger's name, or a reserved name if the internal statement itself made the access
 */
function isUserTriggerAccess(action: number, table: string, inner: string): boolean {
  if (inner === "" || !NAMES_FIRST.has(action) || !isReservedName(table) || isReservedName(inner)) {
    return false;
  }
  return action !== Action.read || !READABLE_NAME.test(table);
}

export function isReservedName(name: string): boolean {
  return RESERVED_NAME.test(name);
}

/** Returns the reason why a temporary object cannot have this name, if there is one. */
export function rejectTemporaryName(name: string): string | undefined {
  if (isReservedName(name)) return reserved(name);
  if (!TABLE_FUNCTION.test(name)) return undefined;
  return `a temporary object named ${name} could hide a built-in function; choose another name`;
}

function reject(action: number, first: string, second: string, database: string): string | undefined {
  if (action === Action.read && READABLE_NAME.test(first)) return undefined;
  if (NAMES_FIRST.has(action) && action !== Action.alterTable && isReservedName(first)) {
    return reserved(first);
  }
  if (NAMES_SECOND.has(action) && isReservedName(second)) return reserved(second);
  if (SCHEMA_CHANGES.has(action) && database === "temp") return rejectTemporaryName(first);
  switch (action) {
    case Action.attach:
    case Action.detach:
      return "ATTACH and DETACH are not supported, because a statement can access only one database";
    case Action.transaction:
    case Action.savepoint:
      return "each request is its own transaction; send several statements as one batch instead of " +
        `${action === Action.savepoint ? "SAVEPOINT" : first}`;
    case Action.pragma:
      return rejectPragma(first, second);
    case Action.function:
      if (second.toLowerCase() === "load_extension") return "extensions cannot be loaded";
      return undefined;
    default:
      return undefined;
  }
}

/** Plain VACUUM attaches an unnamed temporary database, whereas VACUUM INTO attaches its output file. */
function rejectInVacuum(action: number, first: string): string | undefined {
  if (action !== Action.attach || first === "") return undefined;
  return "VACUUM INTO would write a file on this node; download a backup instead";
}

function reserved(name: string): string {
  return `the name ${name} belongs to walraft`;
}
