import { sleep } from "../../base/async/sleep.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { DATABASE_NAME_PATTERN } from "../../base/limits.ts";
import { isUndoneName } from "../../base/names/undone_name.ts";
import type { Clock } from "../../base/ports.ts";
import type { LtxHeader } from "../ltx/header.ts";
import { SNAPSHOT_LEVEL } from "../names.ts";
import type { ObjectStore } from "../object_store.ts";
import type { ArchiveLease } from "../write/archive_lease.ts";
import { readHeader } from "../write/newest_file.ts";
import { RequestBudget } from "../write/request_budget.ts";
import { listDirectory } from "./directory.ts";

interface NamedCopiesDeps {
  readonly store: ObjectStore;
  readonly lease: Pick<ArchiveLease, "requireValid">;
  readonly clock: Clock;
  readonly requestsPerSecond: number;
}

/** The search's share of the request budget. */
const BUDGET_SHARE = 1 / 4;
/** Limits the requests of one report. A later report lists the other copies once these are erased. */
const REPORTED_MAX = 20;
const POLL_MS = 100;

/**
 * Finds the archived rollback copies whose names the user chose. Their files do not record the original. It searches
 * the archive once per lease, when an erasure first needs it, and then follows the leader's writes.
 */
export class NamedCopies {
  readonly #deps: NamedCopiesDeps;
  readonly #store: RequestBudget;
  /** The copies' IDs as their headers store them. It has only names that have a directory in the archive. */
  readonly #ids = new Map<string, Set<number>>();
  /** The names that the search has not read yet. Undefined until they are listed. */
  #unread: string[] | undefined;
  #isSearching = false;
  #failure: unknown;

  constructor(deps: NamedCopiesDeps) {
    this.#deps = deps;
    this.#store = new RequestBudget(deps.store, deps.clock, deps.requestsPerSecond * BUDGET_SHARE);
  }

  /** Call after an attempt to write a file of a rollback copy. */
  add(name: string, databaseId: number): void {
    if (!isUndoneName(name)) this.#ids.set(name, (this.#ids.get(name) ?? new Set<number>()).add(databaseId));
  }

  /** Call after all files of the name were deleted. */
  forget(name: string): void {
    this.#ids.delete(name);
  }

  /** Starts the search in the background, or resumes it after a failure. */
  search(): void {
    if (this.#isSearching) return;
    this.#isSearching = true;
    this.#failure = undefined;
    this.#readAll().catch((error) => this.#failure = error).finally(() => this.#isSearching = false);
  }

  /** Returns the names that have files of a matching copy, or undefined if the search has not ended by the deadline. */
  async find(
    matches: (name: string, databaseId: number) => boolean,
    deadlineMs: Milliseconds,
  ): Promise<string[] | undefined> {
    const { clock } = this.#deps;
    if (this.#unread?.length !== 0) this.search();
    while (this.#unread?.length !== 0) {
      if (!this.#isSearching) throw this.#failure;
      if (clock.nowMs() >= deadlineMs) return undefined;
      await sleep(clock, POLL_MS);
    }
    const found: string[] = [];
    for (const [name, ids] of this.#ids) {
      const matching = [...ids].filter((id) => matches(name, id));
      if (matching.length === 0) continue;
      // The files may have expired or been erased since.
      const stored = await this.#readIds(name);
      for (const id of matching) if (!stored.includes(id)) ids.delete(id);
      if (matching.some((id) => ids.has(id)) && found.push(name) === REPORTED_MAX) break;
    }
    return found;
  }

  async #readAll(): Promise<void> {
    const unread = this.#unread ??= (await Array.fromAsync(this.#store.listDirectories("")))
      .filter((name) => DATABASE_NAME_PATTERN.test(name) && !isUndoneName(name));
    for (let name = unread.at(-1); name !== undefined; name = unread.at(-1)) {
      await this.#store.whenFree();
      this.#deps.lease.requireValid();
      for (const id of await this.#readIds(name)) this.add(name, id);
      unread.pop();
    }
  }

  /** A database's files under a name begin with a snapshot, which still shows the state that a resumption has ended. */
  async #readIds(name: string): Promise<number[]> {
    const files = (await listDirectory(this.#store, name)).files.toSorted((a, b) => a.last - b.last);
    const snapshots = files.filter(({ level }) => level === SNAPSHOT_LEVEL);
    // An interrupted deletion can leave files without a snapshot.
    const candidates = snapshots.length > 0 ? snapshots : files.slice(-1);
    const headers: (LtxHeader | undefined)[] = [];
    for (const file of [...candidates.splice(0, 1), ...candidates.splice(-1)]) {
      headers.push(await readHeader(this.#store, name, file));
    }
    // The snapshots in between matter only if several databases had the name.
    if (headers[0]?.databaseId !== headers[1]?.databaseId) {
      for (const file of candidates) headers.push(await readHeader(this.#store, name, file));
    }
    return headers.flatMap((header) => header?.isUndone ? header.databaseId : []);
  }
}
