import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Conflict, LocalRecord } from "./local_record.ts";
import { type CommittedLog, type Epoch, OwnHistory } from "./own_history.ts";
import { isAnonymous, isSameSite, type Site } from "./site.ts";

interface ArchiveMemoryDeps {
  readonly clusterId: string;
  readonly url: string;
  readonly site: Site | undefined;
  readonly log: CommittedLog & { lastIndex(): LogIndex };
}

/**
 * Maximum number of sites (data directory locations) to remember. This is enough for every node of a large
 * cluster to move once.
 */
const MEMBER_SITES_MAX = 64;
/**
 * Changes to `behindSinceMs` that are smaller than this are ignored. The value is recomputed from every
 * status report, and saving each small variation would waste disk writes.
 */
const LAG_PRECISION_MS = 5_000;

/**
 * This node's archive state, which is saved as a `LocalRecord`. The caller must save it whenever `isDirty` is
 * set.
 */
export class ArchiveMemory {
  readonly #deps: ArchiveMemoryDeps;
  readonly history: OwnHistory;
  #memberSites: readonly Site[] = [];
  #notedIndex: LogIndex | undefined;
  #conflict: Conflict | undefined;
  #behindSinceMs: Milliseconds | undefined;
  isDirty = false;

  constructor(deps: ArchiveMemoryDeps, stored: LocalRecord | undefined) {
    this.#deps = deps;
    const { clusterId, url, site, log } = deps;
    // Ignore a record with a different cluster id. The id changes when `recover` starts a new Raft log.
    const record = stored?.clusterId === clusterId ? stored : undefined;
    this.history = new OwnHistory(log, withinLog(record?.epochs ?? [], log), () => this.isDirty = true);
    if (record?.site !== undefined && site !== undefined && isSameSite(record.site, site)) {
      this.#memberSites = record.memberSites.filter((known) => !isAnonymous(known));
    }
    if (record?.url !== url) return;
    this.#notedIndex = record.notedIndex;
    this.#conflict = record.conflict;
    this.#behindSinceMs = record.behindSinceMs;
  }

  get record(): LocalRecord {
    const { clusterId, url, site } = this.#deps;
    const { history: { epochs }, notedIndex, conflict, behindSinceMs } = this;
    return {
      clusterId,
      epochs,
      site,
      memberSites: this.#memberSites,
      url,
      notedIndex,
      conflict,
      behindSinceMs,
    };
  }

  /** Whether the site belongs to this node or to a node that this node has been connected to. */
  isMemberSite(site: Site): boolean {
    // During a rolling upgrade, a failover from an older node must not delay archiving. An anonymous site
    // therefore counts if a member has reported it since this node started.
    if (isAnonymous(site)) {
      const fields = ["boot", "machine", "device", "directory", "path"] as const;
      return this.#memberSites.some((known) => fields.every((field) => known[field] === site[field]));
    }
    return [this.#deps.site, ...this.#memberSites].some((known) =>
      known !== undefined && isSameSite(known, site)
    );
  }

  addMemberSite(site: Site | undefined): void {
    if (site === undefined || this.isMemberSite(site)) return;
    this.#memberSites = [...this.#memberSites, site].slice(-MEMBER_SITES_MAX);
    this.isDirty = true;
  }

  get notedIndex(): LogIndex | undefined {
    return this.#notedIndex;
  }

  /**
   * Every progress note changes the index, so saving each value would cost too many writes. The first value
   * is saved immediately. Later values are saved only when another field changes.
   */
  set notedIndex(index: LogIndex) {
    this.isDirty ||= this.#notedIndex === undefined;
    this.#notedIndex = index;
  }

  /**
   * A node that becomes leader right after joining may not know the previous leader's site, and may mistake
   * that node for a copy. Such a conflict ends when the site turns out to be a member's.
   */
  get conflict(): Conflict | undefined {
    const site = this.#conflict?.site;
    return site !== undefined && this.isMemberSite(site) ? undefined : this.#conflict;
  }

  set conflict(conflict: Conflict | undefined) {
    this.isDirty ||= conflict?.owner !== this.#conflict?.owner;
    this.#conflict = conflict;
  }

  get behindSinceMs(): Milliseconds | undefined {
    return this.#behindSinceMs;
  }

  set behindSinceMs(wallMs: Milliseconds | undefined) {
    if (Math.abs((wallMs ?? 0) - (this.#behindSinceMs ?? 0)) < LAG_PRECISION_MS) return;
    this.#behindSinceMs = wallMs;
    this.isDirty = true;
  }
}

/**
 * Trims the saved epochs to the entries that the Raft log contains. The epochs can be ahead of the log if the
 * data directory was copied from a running node.
 */
function withinLog(epochs: readonly Epoch[], log: ArchiveMemoryDeps["log"]): Epoch[] {
  return epochs
    .map((epoch) => ({ ...epoch, last: Math.min(epoch.last, log.lastIndex()) }))
    .filter(({ first, last, term }) => first <= last && (log.termAt(last) ?? term) === term);
}
