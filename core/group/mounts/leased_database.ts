import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, Term } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Database } from "../../pages/database.ts";
import { HEADER_BYTES } from "../../pages/database_header.ts";
import { presentToMount } from "../../pages/external_mark.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { MountCommitPart, MountedState, MountRead } from "../../service/mounts.ts";
import { rejected } from "../writes/outside_pages.ts";
import type { MountDeps } from "./mount_deps.ts";
import { checkHeader, checkPages } from "./part_checks.ts";
import { Standbys } from "./standbys.ts";
import { readFirstPage, readStoredPages } from "./stored_state.ts";
import { StreamedCommit } from "./streamed_commit.ts";

/** How long a database counts as being at its quota after a rejected commit. It outlasts several metric scrapes. */
const AT_QUOTA_MS = 300_000;

interface Leadership {
  readonly term: Term;
  requireTerm(): void;
}

/** Serves one owner's reads and commits of one database, during one term. */
export class LeasedDatabase {
  /** The transaction in progress. */
  commit: StreamedCommit | undefined;
  /** When the last transaction began or ended. */
  stateSinceMs: Milliseconds;
  readonly standbys = new Standbys();
  readonly #deps: MountDeps;
  readonly #name: string;
  readonly #leadership: Leadership;
  #fenceCount = 0;
  #quotaRejectedMs: Milliseconds = -Infinity;
  /** The only fence that may commit. While it is set, no earlier commit has an unknown outcome. */
  #fence: string | undefined;
  /** The committed header, or undefined if the database was never written. It is valid while there is a fence. */
  #header: Uint8Array | undefined;

  constructor(deps: MountDeps, name: string, leadership: Leadership) {
    this.#deps = deps;
    this.#name = name;
    this.#leadership = leadership;
    this.stateSinceMs = deps.clock.nowMs();
  }

  get isAtQuota(): boolean {
    return this.#deps.clock.nowMs() < this.#quotaRejectedMs + AT_QUOTA_MS;
  }

  /** Ensures that nothing more is proposed with any existing fence. */
  dropFence(): void {
    this.#fenceCount++;
    this.#fence = undefined;
    this.#endCommit();
  }

  #endCommit(): void {
    this.commit?.close();
    this.commit = undefined;
    this.stateSinceMs = this.#deps.clock.nowMs();
  }

  expire(nowMs: Milliseconds): void {
    if (this.commit !== undefined && nowMs >= this.commit.untilMs) this.dropFence();
  }

  async fence(deadlineMs: Milliseconds): Promise<MountedState> {
    this.dropFence();
    const count = this.#fenceCount;
    await this.#deps.writes.confirmTip(deadlineMs);
    const database = this.#find();
    const first = await readFirstPage(this.#deps, database);
    if (count !== this.#fenceCount) throw this.#outdated("a later call replaced this fence");
    this.#header = first && headerOf(first);
    this.#fence = `${this.#leadership.term}.${count}`;
    const { pageSize, pageCount } = database;
    return { fence: this.#fence, version: versionOf(database), pageSize, pageCount };
  }

  /** A version has the same pages on every node, so the read needs no quorum. */
  async read({ version, first, count }: MountRead): Promise<Uint8Array> {
    const database = this.#findAt(version);
    const { pageCount, pageSize } = database;
    if (
      first < 1 || count < 1 || first + count - 1 > pageCount || count * pageSize > LIMITS.mountPartBytesMax
    ) {
      throw new NodeError(
        "bad_request",
        `Cannot read ${count} pages from page ${first} of ${this.#name}: it has ${pageCount} pages, and one ` +
          `call returns at most ${LIMITS.mountPartBytesMax} bytes`,
      );
    }
    const pages = await readStoredPages(this.#deps, database, first, count);
    if (first === 1) presentToMount(pages);
    return pages;
  }

  /** @returns the database's version */
  async addPart(part: MountCommitPart, deadlineMs: Milliseconds): Promise<number> {
    const requireFence = (): void => {
      this.#leadership.requireTerm();
      if (part.fence !== this.#fence) throw this.#outdated("the fence is outdated");
    };
    // A repeated or delayed call fails one of these three checks, and leaves the current transaction intact.
    requireFence();
    const database = this.#findAt(part.version);
    if (this.commit?.isWaiting === false || part.number !== (this.commit?.proposedCount ?? 0)) {
      throw this.#outdated(`part ${part.number} is out of order`);
    }
    try {
      checkPages(part, this.commit?.lastPage ?? 0);
      this.commit ??= this.#begin(database, part);
      const { commit } = this;
      const version = await commit.add(part, deadlineMs, requireFence);
      if (part.isLast && this.commit === commit) {
        this.#header = commit.header;
        this.#endCommit();
      }
      return version;
    } catch (error) {
      if (part.fence === this.#fence) this.dropFence();
      if (error instanceof NodeError && error.code === "database_full") {
        this.#quotaRejectedMs = this.#deps.clock.nowMs();
      }
      throw error;
    }
  }

  #begin(database: Database, part: MountCommitPart): StreamedCommit {
    const { quotas, writes } = this.#deps;
    const { pageSize, pageCount } = part;
    const header = part.pageNumbers[0] === 1 ? headerOf(part.pages) : this.#header;
    if (header === undefined) throw rejected(`the first commit to ${this.#name} must include page 1`);
    checkHeader(part, this.#header, header);
    quotas.countWrite(database);
    if (pageCount > database.pageCount) quotas.requireWithinQuota(this.#name, pageCount * pageSize);
    const target = pageSize === database.pageSize
      ? database
      : writes.catalog.replaceEmpty(database, pageSize);
    this.stateSinceMs = this.#deps.clock.nowMs();
    return new StreamedCommit(this.#deps, target, pageCount, header);
  }

  #find(): Database {
    const { store } = this.#deps;
    this.#leadership.requireTerm();
    store.placements.requireServed(this.#name);
    const database = store.findAtTip(this.#name);
    if (database === undefined) {
      throw new NodeError("database_not_found", `There is no database ${this.#name}`);
    }
    return database;
  }

  #findAt(version: number): Database {
    const database = this.#find();
    if (versionOf(database) === version) return database;
    throw this.#outdated(`the database is at version ${versionOf(database)}, not ${version}`);
  }

  #outdated(reason: string): NodeError {
    return new NodeError(
      "transaction_conflict",
      `Cannot serve the mount of ${this.#name}: ${reason}; try again`,
    );
  }
}

/** An empty database has a fixed version, because a commit that later fails may replace it to set the page size. */
function versionOf(database: Database): number {
  return database.pageCount === 0 ? 0 : changeIndexOf(database);
}

function headerOf(page: Uint8Array): Uint8Array {
  return new Uint8Array(page.subarray(0, HEADER_BYTES));
}
