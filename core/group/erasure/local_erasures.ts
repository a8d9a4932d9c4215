import type { LogIndex } from "../../base/ids.ts";
import type { ErasureStep, MemberErasure } from "../../service/erasure.ts";
import type { ArchiveService } from "../archive_service.ts";
import type { GroupContext } from "../group_context.ts";
import type { HistoryHolds } from "../holds/history_holds.ts";
import type { KnownMembers } from "../members/known_members.ts";
import { SettingsReader, type SettingsReaderDeps } from "../settings_reader.ts";
import type { Checkpoints } from "../storage/checkpoints.ts";
import { certaintyOf } from "./copy_origins.ts";
import { type CleanRow, type ErasureRow, SELECT_UNFINISHED, toErasures } from "./erasure_table.ts";

export interface LocalErasuresDeps extends SettingsReaderDeps, Pick<GroupContext, "clusterId" | "log"> {
  readonly holds: Pick<HistoryHolds, "holdersBefore">;
  readonly known: Pick<KnownMembers, "isSpare">;
  readonly checkpoints: Pick<Checkpoints, "alone">;
  readonly archive: Pick<ArchiveService, "archiver">;
}

interface ErasedState extends Pick<CleanRow, "name" | "databaseId" | "index"> {
  /** Whether the leader has an archive. */
  readonly hasArchive: boolean;
}

const DONE: ErasureStep = { state: "done" };
/** An operator can act on a few names. */
const HOLDERS_MAX = 5;

/**
 * Applies the recorded erasures on this node. An erased database's history leaves the retention window, so the next
 * checkpoint overwrites it, as soon as no reader needs it.
 */
export class LocalErasures {
  readonly #deps: LocalErasuresDeps;
  readonly #reader: SettingsReader<readonly [string]>;
  unfinished: readonly ErasureRow[] = [];

  constructor(deps: LocalErasuresDeps) {
    this.#deps = deps;
    this.#reader = new SettingsReader(deps, {
      sql: SELECT_UNFINISHED,
      use: (rows: readonly (readonly [string])[]) => void (this.unfinished = toErasures(rows, deps)),
    });
  }

  /** Call on every tick. A snapshot replaces the databases, so the indexes are set each time. */
  tick(): void {
    this.#reader.refresh();
    for (const { databaseId, index } of this.unfinished) {
      const database = this.#deps.store.get(databaseId ?? 0);
      if (database !== undefined && index !== null) database.erasedBefore = index;
    }
  }

  /** Reports whether this node's files and Raft log still have a state of the name from before `index`. */
  async report(erased: ErasedState): Promise<MemberErasure> {
    const { store, log, known, checkpoints, archive } = this.#deps;
    if (archive.archiver !== undefined && !erased.hasArchive) {
      const reason = "it has an archive, but the leader has none; start all nodes with the same --archive";
      return { files: { state: "blocked", reason }, log: { state: "waiting" } };
    }
    if (store.publishedIndex < erased.index) {
      const step: ErasureStep = !known.isSpare
        ? { state: "waiting", reason: "it is catching up" }
        : store.databaseCount === 0 && log.lastIndex() <= store.publishedIndex
        ? DONE
        : {
          state: "blocked",
          reason: "a spare keeps its old data; promote it, or remove it and delete its directory",
        };
      return { files: step, log: step };
    }
    const { name, databaseId, index } = erased;
    const live = store.get(databaseId ?? 0);
    const stale = [...store.gone].filter((gone) =>
      gone.droppedAt! <= index && (gone.name === name || certaintyOf(gone, name) !== undefined)
    );
    if (live !== undefined && live.checkpoint.index < Math.min(index, live.published)) stale.push(live);
    // The files of a database that the store has forgotten may be about to be removed.
    if (stale.length === 0) await checkpoints.alone(() => Promise.resolve());
    const isViewed = stale.some((each) => each === live ? live.oldestView < index : each.viewCount > 0);
    return {
      files: stale.length === 0 ? DONE : this.#pending(index, isViewed ? [name] : [], name),
      log: log.firstIndex() > index ? DONE : this.#pending(index, this.#viewedBefore(index)),
    };
  }

  #viewedBefore(index: LogIndex): string[] {
    return [...this.#deps.store.held].filter(({ oldestView, published }) =>
      oldestView < Math.min(index, published)
    )
      .map(({ name }) => name);
  }

  #pending(index: LogIndex, viewed: readonly string[], only?: string): ErasureStep {
    const holders = [
      ...this.#deps.holds.holdersBefore(index, only),
      ...viewed.map((name) => `an open transaction or backup of ${name}`),
    ];
    if (holders.length === 0) return { state: "waiting" };
    const more = holders.length > HOLDERS_MAX ? ` and ${holders.length - HOLDERS_MAX} more` : "";
    return { state: "blocked", reason: `held by ${holders.slice(0, HOLDERS_MAX).join(", ")}${more}` };
  }
}
