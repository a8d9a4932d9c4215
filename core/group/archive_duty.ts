import { Archiver } from "../archive/write/archiver.ts";
import type { LogIndex, Milliseconds, NodeId } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { ArchiveStatus } from "../service/cluster.ts";
import type { Driver } from "./driver.ts";
import type { GroupOptions } from "./group_options.ts";
import type { KnownMembers } from "./members/known_members.ts";
import type { ReadPath } from "./reads/read_path.ts";

export interface ArchiveDutyDeps extends GroupOptions {
  readonly driver: Pick<Driver, "role" | "leader">;
  readonly known: Pick<KnownMembers, "current">;
  readonly reads: Pick<ReadPath, "confirm">;
}

/** What the leader tells each member of the archive. */
export interface ArchiveReport {
  readonly status: ArchiveStatus;
  /** The archive itself says that it lacks nothing up to here: notes of what has changed before can go. */
  readonly notedIndex: LogIndex;
}

const REPORT_MS = 1_000;
/** A leader that has not reported for so long has no archive. */
const SILENCE_MS_MAX = 10_000;
/** A new leader waits so long for the others to name their archives. */
const FIRST_ANSWERS_MS_MAX = 500;
/** A leader that stops, and has nobody to hand over to, waits so long for its last changes to be archived. */
const FLUSH_MS_MAX = 5_000;

/** The archive as a matter of all members: the leader writes it, if all have the same one, and tells the others how far it is. */
export class ArchiveDuty {
  readonly #deps: ArchiveDutyDeps;
  /** Undefined: this member has no archive. */
  readonly archiver: Archiver | undefined;
  /** On the leader: members that have another archive, or none. */
  readonly #others = new Map<NodeId, string | null>();
  /** Members that have not answered the last report. */
  readonly #asked = new Set<NodeId>();
  #nextReportMs = 0;
  #leader: NodeId = 0;
  #leaderSinceMs = 0;
  #heard: { readonly status: ArchiveStatus; readonly nowMs: Milliseconds } | undefined;
  #pathCount = 0;
  #isStopped = false;

  constructor(deps: ArchiveDutyDeps) {
    this.#deps = deps;
    const { archive, changed, clusterId, store: pages, pool, disk, clock, events, reads } = deps;
    if (archive === undefined || changed === undefined) return;
    const newPath = (): string => {
      disk.makeDirectory("tmp");
      return `tmp/check-${++this.#pathCount}.db`;
    };
    const isCommitted = async (index: LogIndex): Promise<boolean> =>
      index <= pages.publishedIndex || index <= await reads.confirm(clock.nowMs() + LIMITS.requestMsDefault);
    this.archiver = new Archiver({
      archive,
      changed,
      clusterId,
      pages,
      pool,
      disk,
      newPath,
      clock,
      events,
      isCommitted,
    });
  }

  onRole(): void {
    const { driver, clock } = this.#deps;
    if (driver.role !== "leader") this.archiver?.stop();
    if (driver.leader === this.#leader) return;
    this.#leader = driver.leader;
    this.#leaderSinceMs = this.#nextReportMs = clock.nowMs();
    this.#others.clear();
  }

  /** To be called with every tick. */
  sweep(): void {
    const { archiver } = this;
    const { driver, clock } = this.#deps;
    if (archiver === undefined || driver.role !== "leader" || this.#isStopped) return;
    if (clock.nowMs() >= this.#nextReportMs) this.#report(archiver);
    if (this.#others.size > 0) archiver.stop();
    else if (this.#asked.size === 0 || clock.nowMs() - this.#leaderSinceMs >= FIRST_ANSWERS_MS_MAX) {
      archiver.sweep();
    }
  }

  async flush(): Promise<void> {
    await this.archiver?.flush(this.#deps.clock.nowMs() + FLUSH_MS_MAX);
  }

  stop(): void {
    this.#isStopped = true;
    this.archiver?.stop();
  }

  /** Undefined: neither this member nor the leader has an archive. */
  get status(): ArchiveStatus | undefined {
    const { driver, clock } = this.#deps;
    const own = this.archiver?.status;
    if (driver.role === "leader") {
      return own && { ...own, problem: this.#disagreement(own.url) ?? own.problem };
    }
    const heard = this.#heard;
    const ageMs = clock.nowMs() - (heard?.nowMs ?? -Infinity);
    if (heard !== undefined && ageMs < SILENCE_MS_MAX) return heard.status;
    if (own === undefined || driver.leader === 0 || clock.nowMs() - this.#leaderSinceMs < SILENCE_MS_MAX) {
      return own;
    }
    return { ...own, problem: differs(driver.leader, null, own.url) };
  }

  /** @returns the archive of this member */
  hear({ status, notedIndex }: ArchiveReport): string | null {
    const { archive, changed, clock } = this.#deps;
    const url = archive?.store.name ?? null;
    this.#heard = { status, nowMs: clock.nowMs() };
    if (this.archiver !== undefined && url === status.url) {
      this.archiver.completeMs = clock.nowMs() - status.behindMs;
      changed?.archivedThrough(notedIndex);
    }
    return url;
  }

  #report(archiver: Archiver): void {
    const { clock, known, nodeId, changed } = this.#deps;
    this.#nextReportMs = clock.nowMs() + REPORT_MS;
    const report = { status: this.status as ArchiveStatus, notedIndex: archiver.notedIndex };
    archiver.tellLog(report.status.problem);
    changed?.archivedThrough(report.notedIndex);
    const ids = known.current.members.map(({ id }) => id).filter((id) => id !== nodeId);
    for (const id of this.#others.keys()) if (!ids.includes(id)) this.#others.delete(id);
    for (const id of ids) if (!this.#asked.has(id)) void this.#tell(id, report);
  }

  async #tell(member: NodeId, report: ArchiveReport): Promise<void> {
    const own = report.status.url;
    this.#asked.add(member);
    // A member that is away does not stop the archive. One of an older version does not know the call, and has none.
    const url = await this.#deps.calls.to(member, "archive", report).catch((error) =>
      error?.code === "not_found" ? null : own
    );
    this.#asked.delete(member);
    if (url === own) this.#others.delete(member);
    else this.#others.set(member, url);
  }

  #disagreement(own: string): string | undefined {
    for (const [member, url] of this.#others) return differs(member, url, own);
    return undefined;
  }
}

function differs(member: NodeId, url: string | null, own: string): string {
  return `member ${member} has ${
    url === null ? "no archive" : `the archive ${url}`
  }, and others have ${own}; ` +
    "start all members with the same --archive";
}
