import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { Database } from "../../pages/database.ts";
import {
  decodeEntryBody,
  encodeActivate,
  encodeBranch,
  encodeCreate,
  encodeDrop,
} from "../../pages/entry_body.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { mustBeName } from "../database_name.ts";
import type { SystemTableList } from "../system_tables/system_table_list.ts";
import type { Quotas } from "../quotas/quotas.ts";
import type { DatabaseWriters } from "./database_writer.ts";
import type { EntryAt } from "./commit_queue.ts";
import type { LeaderLog } from "./leader_log.ts";

export interface CatalogChangesDeps {
  readonly log: LeaderLog;
  readonly store: PageStore;
  readonly writers: DatabaseWriters;
  readonly clock: Clock;
  readonly quotas: Quotas;
  readonly systemTables: Pick<SystemTableList, "addFrom" | "keep" | "areReachable" | "carryOver">;
  /** The first write to an unknown name creates the database. */
  readonly createDatabases: boolean;
}

interface ActivateOptions {
  /** If the database that has the name changed after this index, it is not replaced. */
  readonly since?: LogIndex;
  /** Marks the database as one that a rollback kept. */
  readonly isUndone?: true;
}

/** Page size of new databases: SQLite's default. */
const PAGE_SIZE_DEFAULT = 4_096;

/** Creates, drops and replaces databases, on the leader. */
export class CatalogChanges {
  readonly #deps: CatalogChangesDeps;
  readonly #log: LeaderLog;
  /** Databases that a write has created, until one succeeds or somebody else wants them to be there. */
  readonly #madeForWrites = new Set<DatabaseId>();

  constructor(deps: CatalogChangesDeps) {
    this.#deps = deps;
    this.#log = deps.log;
  }

  async create(
    name: string,
    mustBeNew: boolean,
    deadlineMs: Milliseconds,
  ): Promise<{ index: LogIndex; created: boolean }> {
    this.#log.mustLead();
    const existing = this.#deps.store.findAtTip(name);
    if (existing !== undefined) {
      this.#madeForWrites.delete(existing.id);
      const index = await this.confirmTip(deadlineMs);
      if (mustBeNew) throw new NodeError("database_exists", `Cannot create database ${name}: it exists`);
      return { index, created: false };
    }
    const created = this.#create(name, false, PAGE_SIZE_DEFAULT);
    return { index: await this.#log.committed(created, deadlineMs), created: true };
  }

  async drop(name: string, deadlineMs: Milliseconds, expectedId?: DatabaseId): Promise<{ index: LogIndex }> {
    this.#log.mustLead();
    const database = this.#deps.store.findAtTip(name);
    if (database === undefined) return await this.notFound(name, deadlineMs);
    if ((expectedId ?? database.id) !== database.id) {
      throw new NodeError("timeout", `Cannot drop database ${name}: another request replaced it; try again`);
    }
    if (name === SETTINGS_DATABASE && this.#deps.systemTables.areReachable) throw settingsNeeded();
    const dropped = this.#proposeDrop(database.id);
    // Into the log at once: no write may follow the drop and be acknowledged.
    this.#log.appendProposed();
    this.#deps.writers.close(
      database.id,
      new NodeError("database_not_found", `Database ${name} was dropped`),
    );
    const committed = this.#log.committed(dropped, deadlineMs);
    this.#deps.systemTables.keep(name, [], committed);
    return { index: await committed };
  }

  /** The database that a write is for. Undefined when there is none and writes may not create one. */
  forWrite(name: string, mayCreate = true): Database | undefined {
    const { store, createDatabases } = this.#deps;
    const existing = store.findAtTip(name);
    if (existing !== undefined && existing.name !== name) throw beingRenamed(name);
    if (existing !== undefined || !createDatabases || !mayCreate) return existing;
    const { database } = this.#create(name, false, PAGE_SIZE_DEFAULT);
    this.#madeForWrites.add(database.id);
    return database;
  }

  /** Throws `database_not_found`, once it is certain that there is no newer leader that has the database. */
  async notFound(name: string, deadlineMs: Milliseconds): Promise<never> {
    await this.confirmTip(deadlineMs);
    throw new NodeError("database_not_found", `There is no database ${name}`);
  }

  /** A write to it has succeeded. */
  keep({ id }: Database): void {
    this.#madeForWrites.delete(id);
  }

  /** Whether the database was created for a write, and no write to it has succeeded yet. */
  isUnused({ id }: Database): boolean {
    return this.#madeForWrites.has(id);
  }

  /**
   * Drops a database that was created for a write that failed, so that the failure changes nothing (promise 5).
   *
   * @returns false if an empty database that such a write created may remain
   */
  async dropUnused(database: Database, deadlineMs: Milliseconds): Promise<boolean> {
    const { store, writers } = this.#deps;
    if (database.tipPageCount > 0) return true;
    // Only the leader that created a database knows whether it was created for a write.
    if (!this.isUnused(database)) return this.#log.isOfOwnTerm(database.id);
    // Without room in the log, what was written to it may still be on its way there.
    if (this.#log.appendProposed() !== undefined) return false;
    // The last of the waiting writes decides.
    if (database.tipPageCount > 0 || writers.find(database.id)?.isIdle === false) return true;
    if (store.findAtTip(database.name) !== database) return true;
    return await this.drop(database.name, deadlineMs).then(() => true, () => false);
  }

  /** Begins a database that nobody sees until `finishImport`. */
  async beginImport(name: string, pageSize: number, deadlineMs: Milliseconds): Promise<DatabaseId> {
    this.#log.mustLead();
    return await this.#log.committed(this.#create(name, true, pageSize), deadlineMs);
  }

  /** Proposes a database with the pages that the source has at the end of the log. Nobody sees it until `finishImport`. */
  beginBranch(from: string, name: string, key: string): Database | undefined {
    const { store, clock, quotas } = this.#deps;
    // The entry tells the size of the source with everything that was proposed before.
    const problem = this.#log.appendProposed();
    if (problem !== undefined) throw problem;
    this.#log.mustLead();
    const source = store.findAtTip(from);
    if (source === undefined) return undefined;
    const { id: sourceId, pageSize, tipPageCount: pageCount } = source;
    quotas.mustFit(name, pageCount * pageSize);
    const body = encodeBranch({ name, sourceId, pageSize, pageCount, key, wallMs: clock.wallMs() });
    return this.#add(name, body).database;
  }

  /** Resolves when all that the log holds now is committed, and no newer leader had taken over by then. */
  confirmTip(deadlineMs: Milliseconds): Promise<LogIndex> {
    return this.#log.confirmed(this.#log.tip(), deadlineMs);
  }

  /** Adds pages to a database that is being imported. @param body made by `encodePages` */
  async importPages(databaseId: DatabaseId, body: Uint8Array, deadlineMs: Milliseconds): Promise<LogIndex> {
    this.#log.mustLead();
    // What came before is in the log then, so that the order can be checked.
    this.#log.appendProposed();
    const database = this.stagedOrThrow(databaseId);
    const pages = decodeEntryBody(body);
    if (pages.kind === "pages") {
      this.#deps.quotas.mustFit(database.name, pages.pageCount * database.pageSize);
    }
    const follows = pages.kind === "pages" && pages.databaseId === databaseId &&
      pages.pageNumbers[0] === database.tipPageCount + 1;
    if (!follows) {
      throw new NodeError(
        "timeout",
        `Pages of upload ${databaseId} do not follow page ${database.tipPageCount}: a part was lost; start over`,
      );
    }
    return await this.#log.committed(this.#log.propose(body), deadlineMs);
  }

  /** Makes an imported database visible in one step. It replaces the database that had its name. */
  async finishImport(
    databaseId: DatabaseId,
    deadlineMs: Milliseconds,
    options: ActivateOptions = {},
  ): Promise<LogIndex> {
    this.#log.mustLead();
    const { systemTables } = this.#deps;
    const upload = this.stagedOrThrow(databaseId);
    const own = await systemTables.addFrom(upload);
    const activate = () => this.#activate(databaseId, own, deadlineMs, options);
    return await (upload.name === SETTINGS_DATABASE ? systemTables.carryOver(upload, activate) : activate());
  }

  /** @throws NodeError when the upload was given up */
  mustBeOpen(upload: Database): void {
    this.stagedOrThrow(upload.id);
  }

  /** @param own the tables of walraft's own that the upload has */
  async #activate(
    databaseId: DatabaseId,
    own: readonly string[],
    deadlineMs: Milliseconds,
    { since, isUndone }: ActivateOptions,
  ): Promise<LogIndex> {
    const { store, writers, clock, systemTables } = this.#deps;
    const { name } = this.stagedOrThrow(databaseId);
    if (since !== undefined) this.#mustBeUnchanged(name, since);
    const replaced = store.findAtTip(name);
    const activated = this.#log.propose(encodeActivate({ databaseId, isUndone, wallMs: clock.wallMs() }));
    this.#log.appendProposed();
    if (replaced !== undefined) {
      const error = new NodeError("timeout", `Database ${name} was replaced by an upload; try again`);
      writers.close(replaced.id, error);
    }
    const committed = this.#log.committed(activated, deadlineMs);
    systemTables.keep(name, own, committed);
    return await committed;
  }

  #mustBeUnchanged(name: string, since: LogIndex): void {
    // Writes that others have made are in the log then.
    const problem = this.#log.appendProposed();
    if (problem !== undefined) throw problem;
    const database = this.#deps.store.findAtTip(name);
    if (database === undefined) return;
    const changedAt = Math.max(database.tip, database.visibleFrom ?? database.id);
    if (changedAt <= since) return;
    throw new NodeError(
      "database_exists",
      `Cannot replace database ${name}: others have changed it during the upload, at index ${changedAt}; nothing was replaced`,
    );
  }

  async abortImport(databaseId: DatabaseId, deadlineMs: Milliseconds): Promise<LogIndex> {
    this.#log.mustLead();
    const { name } = this.stagedOrThrow(databaseId);
    // Settings may be on their way into it: no write may follow the drop.
    this.#deps.writers.close(databaseId, new NodeError("timeout", `The upload of ${name} was given up`));
    const dropped = this.#proposeDrop(databaseId);
    // A concurrent retry must find the upload closed, and not activate it after the drop.
    this.#log.appendProposed();
    return await this.#log.committed(dropped, deadlineMs);
  }

  /** A leader before this one may have died in the middle of an import: its remains go. */
  onLeadershipWon(): void {
    for (const database of this.#deps.store.staged()) {
      try {
        this.#proposeDrop(database.id);
      } catch (error) {
        // Leadership is gone again: the next leader does it.
        if (error instanceof NodeError) return;
        throw error;
      }
    }
  }

  onLeadershipLost(): void {
    this.#madeForWrites.clear();
  }

  #create(name: string, staged: boolean, pageSize: number): EntryAt & { readonly database: Database } {
    return this.#add(name, encodeCreate({ name, staged, pageSize, wallMs: this.#deps.clock.wallMs() }));
  }

  /** Proposes the entry and carries it into the log at once, so that the database is there for what follows. */
  #add(name: string, body: Uint8Array): EntryAt & { readonly database: Database } {
    const { store } = this.#deps;
    mustBeName(name);
    if (store.databaseCount >= LIMITS.databaseCountMax) {
      throw new NodeError(
        "bad_request",
        `Cannot create database ${name}: ${store.databaseCount} exist already`,
        { limit: { name: "databaseCountMax", value: LIMITS.databaseCountMax } },
      );
    }
    const at = this.#log.propose(body);
    this.#log.appendProposed();
    const database = store.get(at.index);
    if (database === undefined) {
      throw new NodeError("not_leader", `Cannot create database ${name}: leadership was lost`);
    }
    return { ...at, database };
  }

  #proposeDrop(databaseId: DatabaseId): EntryAt {
    return this.#log.proposeDrop(encodeDrop({ databaseId, wallMs: this.#deps.clock.wallMs() }));
  }

  stagedOrThrow(databaseId: DatabaseId): Database {
    const database = this.#deps.store.get(databaseId);
    if (database === undefined || database.visibleFrom !== undefined || database.droppedAt !== undefined) {
      throw new NodeError(
        "timeout",
        `Upload ${databaseId} is not open any more: the leader changed; start over`,
      );
    }
    return database;
  }
}

/** Whether the error says that an upload was activated or abandoned. Leaders of all versions use these words. */
export function isUploadClosed(error: unknown): boolean {
  return error instanceof NodeError && error.code === "timeout" &&
    error.message.includes("is not open any more");
}

/** Quotas and the list of own tables go by the name that is published. */
function beingRenamed(name: string): NodeError {
  return new NodeError(
    "timeout",
    `Cannot write to ${name}: a rollback is giving it this name; nothing was logged; try again`,
  );
}

function settingsNeeded(): NodeError {
  return new NodeError(
    "bad_request",
    `Cannot drop database ${SETTINGS_DATABASE}: it lists the databases that have procedures, timers, jobs or cached values; ` +
      "remove those first",
  );
}
