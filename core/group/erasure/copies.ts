/** Finds the rollback copies that have a database's state from before its erasure. */
import type { ArchiveEraser } from "../../archive/check/archive_eraser.ts";
import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex } from "../../base/ids.ts";
import { copyPrefixOf, isUndoneBy } from "../../base/names/undone_name.ts";
import type { NameHistory, PageStore } from "../../pages/page_store.ts";
import { type Certainty, certaintyOf, formerNamesOf } from "./copy_origins.ts";
import type { ErasureRow } from "./erasure_table.ts";

export interface Copy {
  readonly name: string;
  readonly certainty: Certainty;
  /** Null if the copy was dropped. */
  readonly databaseId: DatabaseId | null;
  /** The index of the drop, or 0 if it is unknown or the copy exists. */
  readonly droppedAt: LogIndex;
  /** Set if the archive has files of the copy that this cluster may not erase. */
  readonly isForeign?: true;
}

type CopySource = Pick<ArchiveEraser, "namesWith" | "dropIndex" | "forgottenCopies">;

/** A client can generate a copy's name, and object stores accept a clock that is wrong by this much. */
const CLOCK_ERROR_MS = 15 * 60_000;

export class Copies {
  readonly #store: PageStore;
  readonly #row: ErasureRow;
  /** The existing and the recently dropped databases that may be copies. */
  readonly #known: NameHistory[];

  constructor(store: PageStore, row: ErasureRow) {
    this.#store = store;
    this.#row = row;
    this.#known = [...store.recentDrops.values(), ...store.historiesOf(row.name, copyPrefixOf(row.name))];
  }

  /** Whether a rollback has since given the name to a database that is older than the erasure, such as a copy. */
  get wasReplacedByOlder(): boolean {
    const { name, databaseId, index } = this.#row;
    return index !== null &&
      this.#known.some(({ id, names = [] }) =>
        id !== databaseId && id < index && names.some((naming) => naming.name === name && naming.from > index)
      );
  }

  /**
   * Returns the copies that the leader knows without the archive.
   * @param unfinished the unfinished erasures, since a dropped copy leaves the archive before it leaves the Raft log
   */
  inCluster(unfinished: readonly ErasureRow[], hasArchive: boolean): Copy[] {
    const { name: original, index } = this.#row;
    const known = this.#known.flatMap((database): Copy[] => {
      const { name, id, droppedAt = 0 } = database;
      const certainty = certaintyOf(database, original);
      // Without an archive, the erasure itself removes the copies that were dropped before it.
      const isCovered = !hasArchive && droppedAt > 0 && droppedAt <= (index ?? Infinity);
      // Erasing a name that is in use again would destroy another database's history.
      const isReused = droppedAt > 0 && this.#store.find(name) !== undefined;
      if (certainty === undefined || isCovered || isReused || !this.#predates(database)) return [];
      return [{ name, certainty, databaseId: droppedAt > 0 ? null : id, droppedAt }];
    });
    return [...known, ...unfinished.flatMap(({ name }) => this.#droppedCopy(name) ?? [])];
  }

  /**
   * Returns the dropped copies that only the archive knows.
   * @param isFinal whether to search all dropped databases too, which is slow, and so precedes only a confirmation
   */
  async inArchive(eraser: CopySource, isFinal: boolean): Promise<Copy[]> {
    const names = new Set([...this.#releasedNames, ...await eraser.namesWith(copyPrefixOf(this.#row.name))]);
    const named = [...names].flatMap((name) => this.#droppedCopy(name) ?? []);
    const found: Copy[] = [];
    for (const copy of [...isFinal ? await this.#forgotten(eraser) : [], ...named]) {
      try {
        const droppedAt = await eraser.dropIndex(copy.name);
        if (droppedAt > 0) found.push({ ...copy, droppedAt });
      } catch (error) {
        if (!(error instanceof NodeError) || error.code !== "database_not_found") throw error;
        found.push({ ...copy, isForeign: true });
      }
    }
    return found;
  }

  /** Returns the copies of an unknown original, unless they are too new to have had this name before the erasure. */
  async #forgotten(eraser: CopySource): Promise<Copy[]> {
    const { databaseId, index } = this.#row;
    const before = this.#store.get(databaseId ?? 0)?.namedAt(index ?? Infinity) ?? index ?? Infinity;
    const isKnown = (id: DatabaseId): boolean =>
      id === databaseId || this.#store.get(id)?.isVisibleAt(this.#store.publishedIndex) ||
      this.#known.some((known) => known.id === id);
    return (await eraser.forgottenCopies()).filter(({ databaseId: id }) => id < before && !isKnown(id))
      .map(({ name }) => ({ name, certainty: "possible", databaseId: null, droppedAt: 0 }));
  }

  /** Returns the copy that had this name, unless the name's database is known, or is no such copy. */
  #droppedCopy(name: string): Copy | undefined {
    if ((this.#store.find(name) ?? this.#store.recentDrops.get(name)) !== undefined) return undefined;
    const certainty = this.#releasedNames.includes(name)
      ? "certain"
      : this.#hasEarlyName(name) && certaintyOf({ name }, this.#row.name);
    return certainty ? { name, certainty, databaseId: null, droppedAt: 0 } : undefined;
  }

  /** The names of copies that a later rollback renamed. The archive keeps their files under those names. */
  get #releasedNames(): string[] {
    const { name: original, databaseId, index } = this.#row;
    return this.#known.flatMap(({ id, names = [] }) =>
      names.slice(0, -1).filter(({ from }, at) =>
        formerNamesOf(names.slice(0, at + 1)).includes(original) &&
        (id === databaseId ? from : id) < (index ?? Infinity)
      ).map(({ name }) => name)
    );
  }

  /** Whether the database may have a state from before the erasure. An ID is the index of the database's creation. */
  #predates({ id, name, names }: NameHistory): boolean {
    const { name: original, databaseId, index } = this.#row;
    if (index === null) return true;
    if (id === databaseId) return false;
    // A newer database that never had the original's name was restored from a copy.
    const formerNames = formerNamesOf(names);
    return id < index || (!formerNames.includes(original) && this.#hasEarlyName(formerNames[0] ?? name));
  }

  #hasEarlyName(name: string): boolean {
    const { cleanMs } = this.#row;
    return cleanMs === null || isUndoneBy(name, cleanMs + CLOCK_ERROR_MS);
  }
}
