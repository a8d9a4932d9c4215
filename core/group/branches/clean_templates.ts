import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Database } from "../../pages/database.ts";
import type { Driver } from "../driver.ts";
import type { GroupContext } from "../group_context.ts";
import type { WritePath } from "../writes/write_path.ts";

interface CleanTemplatesDeps extends Pick<GroupContext, "clock" | "store"> {
  readonly driver: Pick<Driver, "term">;
  readonly writes: Pick<WritePath, "catalog">;
  /** Drops a staged database, unless the term has ended. */
  readonly drop: (staged: Database, term: number) => void;
}

/** A template at one log index. */
export interface TemplateVersion {
  readonly template: Database;
  readonly tip: LogIndex;
  readonly term: number;
  copy: Database | undefined;
  /** Whether a majority has the files of `copy`. */
  isReady: boolean;
  usedMs: Milliseconds;
}

/** An unused copy is dropped after this time, to free its disk space. */
export const CLEAN_COPY_IDLE_MS = 600_000;
/** These limit the disk space of the copies, which no quota covers. Other templates are cleaned every time. */
const COPIES_MAX = 16;
const BYTES_MAX = 256 * 2 ** 20;
/** Copies count toward the limit on databases, so none are kept near it. */
const DATABASES_MAX = LIMITS.databaseCountMax * 0.9;

/**
 * The leader's cleaned copies of recently used templates. Each is a staged database that is never activated, so
 * clients cannot see it, and the next leader drops it.
 */
export class CleanTemplates {
  readonly #deps: CleanTemplatesDeps;
  readonly #versions = new Set<TemplateVersion>();

  constructor(deps: CleanTemplatesDeps) {
    this.#deps = deps;
  }

  /** Returns the template's current version, if it has been cleaned or is being cleaned. */
  find(template: Database | undefined): TemplateVersion | undefined {
    this.discardOutdated();
    const version = this.#versions.values().find((each) => each.template === template);
    if (version !== undefined) version.usedMs = this.#deps.clock.nowMs();
    return version;
  }

  /**
   * Records that the caller is cleaning the template's current version. The caller must then call `keep` or `discard`.
   * @returns undefined if the result would not be kept
   */
  begin(template: Database): TemplateVersion | undefined {
    const { clock, driver, store } = this.#deps;
    if (this.find(template) !== undefined || store.databaseCount >= DATABASES_MAX) return undefined;
    const bytes = this.#versions.values().reduce(
      (sum, each) => sum + sizeOf(each.template),
      sizeOf(template),
    );
    if (this.#versions.size >= COPIES_MAX || bytes > BYTES_MAX) return undefined;
    const version = {
      template,
      tip: template.tip,
      term: driver.term,
      copy: undefined,
      isReady: false,
      usedMs: clock.nowMs(),
    };
    this.#versions.add(version);
    return version;
  }

  /** Immediately branches from `cleaned`, which must still be staged. If that fails, the version is cleaned again later. */
  async keep(
    version: TemplateVersion,
    cleaned: Database,
    untilCopied: (copy: Database) => Promise<void>,
  ): Promise<void> {
    if (this.find(version.template) !== version) return;
    try {
      version.copy = this.#deps.writes.catalog.beginCleanCopy(cleaned, version.template.name);
      await untilCopied(version.copy);
      version.isReady = true;
    } catch (error) {
      this.discard(version);
      if (!(error instanceof NodeError)) throw error;
    }
  }

  discard(version: TemplateVersion): void {
    if (this.#versions.delete(version) && version.copy !== undefined) {
      this.#deps.drop(version.copy, version.term);
    }
  }

  /** Dropping or replacing a template also changes its tip. */
  discardOutdated(): void {
    const { clock, driver, store } = this.#deps;
    for (const version of this.#versions) {
      const { template, tip, term, copy, usedMs } = version;
      const isCurrent = template.tip === tip && driver.term === term && copy?.isStaged !== false;
      const isWanted = clock.nowMs() - usedMs < CLEAN_COPY_IDLE_MS && store.databaseCount < DATABASES_MAX;
      if (!isCurrent || !isWanted) this.discard(version);
    }
  }
}

function sizeOf({ tipPageCount, pageSize }: Database): number {
  return tipPageCount * pageSize;
}
