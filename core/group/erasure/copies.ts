/** Finds the rollback copies that have a database's state from before its erasure. */
import type { ArchiveEraser } from "../../archive/check/archive_eraser.ts";
import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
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

type CopySource = Pick<ArchiveEraser, "namesWith" | "dropIndex" | "namedCopies">;

/** A client can generate a copy's name, and object stores accept a clock that is wrong by this much. */
const CLOCK_ERROR_MS = 15 * 60_000;

/** An archived file's header stores its database's ID modulo this number. */
const HEADER_IDS = 2 ** 32;

/** Whether a rollback copy had this name, so that the name's present database may have replaced one. */
export function wasNameOfCopy(store: PageStore, name: string): boolean {
  return [...store.recentDrops.values(), ...store.historiesOf(name)].some(({ names = [] }) =>
    names.some((naming) => naming.name === name && naming.isUndone)
  );
}

export class Copies {
  readonly #store: PageStore;
  readonly #row: ErasureRow;
  /** The existing and the recently dropped databases that may be copies. */
  readonly #known = new Map<DatabaseId, NameHistory>();
  /** The databases that have a state from before the erasure, or may have one. */
  readonly #copies = new Map<DatabaseId, NameHistory & { readonly certainty: Certainty }>();

  constructor(store: PageStore, row: ErasureRow) {
    this.#store = store;
    this.#row = row;
    const prefix = copyPrefixOf(row.name);
    const existing = store.historiesWhere(({ name, names }) =>
      names !== undefined || name.startsWith(prefix)
    );
    for (const database of [...store.recentDrops.values(), ...existing]) {
      this.#known.set(database.id, database);
      const certainty = certaintyOf(database, row.name);
      if (certainty && this.#predates(database)) this.#copies.set(database.id, { ...database, certainty });
    }
    // The loop also visits the entries that it adds.
    for (const copy of this.#copies.values()) {
      for (const successor of this.#successorsOf(copy)) {
        if (successor.id === row.databaseId || this.#copies.has(successor.id)) continue;
        this.#copies.set(successor.id, { ...successor, certainty: "possible" });
      }
    }
  }

  /** Whether a rollback has since given the name to a database that is older than the erasure, such as a copy. */
  get wasReplacedByOlder(): boolean {
    const { name, databaseId, index } = this.#row;
    return index !== null &&
      this.#known.values().some(({ id, names = [] }) =>
        id !== databaseId && (id < index || this.#copies.has(id)) &&
        names.some((naming) => naming.name === name && naming.from > index)
      );
  }

  /**
   * Returns the copies that the leader knows without the archive.
   * @param unfinished the unfinished erasures, since a dropped copy leaves the archive before it leaves the Raft log
   */
  inCluster(unfinished: readonly ErasureRow[], hasArchive: boolean): Copy[] {
    const { name: original, index } = this.#row;
    const known = this.#copies.values().flatMap(({ name, id, certainty, droppedAt = 0 }): Copy[] => {
      // Without an archive, the erasure itself removes the copies that were dropped before it.
      const isCovered = !hasArchive && droppedAt > 0 && droppedAt <= (index ?? Infinity);
      // Erasing a name that is in use again would destroy another database's history, so `named` reports it.
      const isReused = droppedAt > 0 && this.#store.find(name) !== undefined;
      if (name === original || isCovered || isReused) return [];
      return [{ name, certainty, databaseId: droppedAt > 0 ? null : id, droppedAt }];
    });
    return [...known, ...unfinished.flatMap(({ name }) => this.#droppedCopy(name) ?? [])];
  }

  /** Returns the dropped copies that only the archive knows, and that have a generated or a recorded name. */
  async inArchive(eraser: CopySource): Promise<Copy[]> {
    const names = new Set([...this.#releasedNames, ...await eraser.namesWith(copyPrefixOf(this.#row.name))]);
    return await this.#withDrops([...names].flatMap((name) => this.#droppedCopy(name) ?? []), eraser);
  }

  /**
   * Returns the archived copies that the user named, or undefined if their search has not ended by the deadline.
   * @param listed the copies to omit, because the report already has them
   */
  async named(
    eraser: CopySource,
    listed: readonly Copy[],
    deadlineMs: Milliseconds,
  ): Promise<Copy[] | undefined> {
    const histories = new Map(this.#known.values().map((known) => [known.id % HEADER_IDS, known]));
    const { name: original, databaseId, index } = this.#row;
    const omitted = new Set([original, ...listed.map(({ name }) => name)]);
    // A database that is newer than this cannot have had the name before the erasure.
    const before = this.#store.get(databaseId ?? 0)?.namedAt(index ?? Infinity) ?? index ?? Infinity;
    const names = await eraser.namedCopies.find(
      (name, id) => !omitted.has(name) && id < before && !this.#isUnrelated(name, histories.get(id)),
      deadlineMs,
    );
    const copies = names?.map((name): Copy => {
      const droppedAt = this.#store.find(name)?.namedAt() ?? 0;
      return { name, certainty: "possible", databaseId: null, droppedAt };
    });
    return copies && await this.#withDrops(copies, eraser);
  }

  /** Whether the database's record shows that it had this name as another database's copy, or only after the erasure. */
  #isUnrelated(name: string, database: NameHistory | undefined): boolean {
    const { name: original, databaseId, index } = this.#row;
    const { id = 0, names = [] } = database ?? {};
    return names.some((naming) => naming.name === name && naming.isUndone) &&
      names.every((naming, at) =>
        naming.name !== name ||
        certaintyOf({ name, names: names.slice(0, at + 1) }, original) === undefined ||
        (id === databaseId ? naming.from : id) >= (index ?? Infinity)
      );
  }

  /** Looks up the unknown drops in the archive, and omits the copies that have no files there. */
  async #withDrops(copies: readonly Copy[], eraser: CopySource): Promise<Copy[]> {
    const found: Copy[] = [];
    for (const copy of copies) {
      try {
        const droppedAt = copy.droppedAt || await eraser.dropIndex(copy.name);
        if (droppedAt > 0) found.push({ ...copy, droppedAt });
      } catch (error) {
        if (!(error instanceof NodeError) || error.code !== "database_not_found") throw error;
        found.push({ ...copy, isForeign: true });
      }
    }
    return found;
  }

  /** Returns the databases that a rollback or a restore put in the copy's place. They may have its rows. */
  #successorsOf(copy: NameHistory): NameHistory[] {
    const { name: original } = this.#row;
    const { names = [{ name: copy.name, from: 0 }], droppedAt } = copy;
    const start = Math.max(
      names.findLastIndex(({ isUndone }) => !isUndone),
      names.findLastIndex(({ name }) => name === original) + 1,
    );
    return names.slice(start).flatMap(({ name }, at) => {
      const until = names[start + at + 1]?.from ?? droppedAt;
      if (until === undefined) return [];
      return [...this.#store.recentDrops.values(), ...this.#store.historiesOf(name)].filter((other) =>
        other.names?.some((naming) => naming.name === name && naming.from === until) ??
          (other.name === name && other.visibleFrom === until)
      );
    });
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
    return [...this.#known.values()].flatMap(({ id, names = [] }) =>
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
