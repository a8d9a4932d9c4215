/** The write-once objects that the clusters of a fleet share. README.md describes their format. */
import type { ObjectStore } from "../../archive/object_store.ts";
import { NodeError } from "../../base/errors.ts";
import type { Clock, Random } from "../../base/ports.ts";
import { messageOf } from "../../base/thrown.ts";
import { decodeCheckedJson, encodeCheckedJson } from "../../codec/checked_json.ts";
import type { Arrival, FleetCluster, Roster } from "../../pages/placements.ts";

const VERSION = 1;
const MOVES = "moves/";
const MOVE_OBJECT = /^moves\/([^/]+)\/(\d{8})(\.intent)?$/;

/** Names the owner of a database name in one epoch. */
export interface OwnerRecord {
  readonly cluster: string;
  /** Set if the epoch began with a completed move. */
  readonly arrival?: Arrival | undefined;
}

export interface Ownership extends OwnerRecord {
  readonly epoch: number;
}

/** The latest objects of a name that has taken part in a move. */
export interface MovedName {
  readonly name: string;
  /** The highest epoch with an owner record. */
  readonly epoch: number;
  /** Whether a move was announced for the next epoch. */
  readonly hasIntent: boolean;
}

/** A leader's message to any running copy of its cluster. See `RollCall`. */
export interface LeaderNote {
  readonly kind: "call" | "reply";
  /** A random ID for one term of one leader. */
  readonly leader: string;
  /** The leader's advertised HTTP address. */
  readonly address: string;
}

/** Every method rejects with `fleet_unavailable` if the store fails. */
export class FleetStore {
  readonly #store: ObjectStore;
  readonly #clock: Pick<Clock, "wallMs">;
  #requestCount = 0;

  constructor(store: ObjectStore, clock: Pick<Clock, "wallMs">) {
    this.#store = store;
    this.#clock = clock;
  }

  get name(): string {
    return this.#store.name;
  }

  /** Returns the error for work that has reached its deadline, if it may be waiting for the store. */
  lateness(): NodeError | undefined {
    return this.#requestCount === 0 ? undefined : this.#failure("it did not respond in time");
  }

  #counted<T>(request: Promise<T>): Promise<T> {
    this.#requestCount++;
    return request.finally(() => this.#requestCount--);
  }

  /** Returns the newest roster, or undefined if the store has no fleet. */
  async roster(known?: Roster): Promise<Roster | undefined> {
    // Reading the known revision again detects a store that was emptied or exchanged.
    let newest = await this.#get<Roster>(rosterObject(known?.revision ?? 1));
    if (known !== undefined && newest?.id !== known.id) {
      throw this.#failure("it does not contain this cluster's fleet; check the --fleet option");
    }
    for (let next = newest; next !== undefined; next = await this.#get(rosterObject(next.revision + 1))) {
      newest = next;
    }
    return newest;
  }

  /** Returns the oldest roster that has a matching cluster. */
  async firstRosterWith(matches: (cluster: FleetCluster) => boolean): Promise<Roster | undefined> {
    for (let revision = 1;; revision++) {
      const roster = await this.#get<Roster>(rosterObject(revision));
      if (roster === undefined || roster.clusters.some(matches)) return roster;
    }
  }

  /** @returns false if the revision exists */
  addRoster(roster: Roster): Promise<boolean> {
    return this.#put(rosterObject(roster.revision), roster);
  }

  async record(name: string, epoch: number): Promise<Ownership | undefined> {
    const record = await this.#get<OwnerRecord>(ownerObject(name, epoch));
    return record && { ...record, epoch };
  }

  /** Returns the records from `epoch` onward, oldest first. */
  async recordsFrom(name: string, epoch: number): Promise<Ownership[]> {
    const records: Ownership[] = [];
    for (;;) {
      const record = await this.record(name, epoch + records.length);
      if (record === undefined) return records;
      records.push(record);
    }
  }

  /**
   * Writes the record of an epoch unless there is one.
   * @returns the record that won, and whether this call is known to have written it
   */
  async decide(name: string, epoch: number, record: OwnerRecord): Promise<Ownership & { isNew?: true }> {
    if (await this.#put(ownerObject(name, epoch), record)) return { ...record, epoch, isNew: true };
    const existing = await this.record(name, epoch);
    if (existing !== undefined) return existing;
    throw this.#failure(`${ownerObject(name, epoch)} can be neither written nor read`);
  }

  /** Announces that the owner may seal the database for this epoch. */
  async announce(name: string, epoch: number): Promise<void> {
    await this.#put(`${ownerObject(name, epoch)}.intent`, {});
  }

  async *movedNames(): AsyncGenerator<MovedName> {
    let last: MovedName | undefined;
    try {
      for await (const object of this.#store.list(MOVES)) {
        const [, escaped, digits, intent] = MOVE_OBJECT.exec(object.name) ?? [];
        if (escaped === undefined) continue;
        const [name, epoch] = [unescapeName(escaped), Number(digits)];
        if (last !== undefined && last.name !== name) yield last;
        // An epoch's record is listed before its intent.
        if (intent === undefined) last = { name, epoch, hasIntent: false };
        else if (last?.name !== name || last.epoch < epoch) {
          last = { name, epoch: epoch - 1, hasIntent: true };
        }
      }
    } catch (error) {
      throw this.#failure(messageOf(error), error);
    }
    if (last !== undefined) yield last;
  }

  /** A cluster's notes are numbered from 0, without gaps. */
  async leaderNoteCount(clusterId: string): Promise<number> {
    let count = 0;
    try {
      for await (const _ of this.#store.list(leaderNotesOf(clusterId))) count++;
    } catch (error) {
      throw this.#failure(messageOf(error), error);
    }
    return count;
  }

  leaderNote(clusterId: string, number: number): Promise<LeaderNote | undefined> {
    return this.#get(leaderNotesOf(clusterId) + padded(number));
  }

  /** Does nothing if the number is taken. */
  async addLeaderNote(clusterId: string, number: number, note: LeaderNote): Promise<void> {
    await this.#put(leaderNotesOf(clusterId) + padded(number), note);
  }

  /** Some S3-compatible servers ignore the condition of a write. Two clusters could then own one database. */
  async requireWriteOnce(random: Random): Promise<void> {
    const object = `probes/${random.bytes(16).toHex()}`;
    await this.#put(object, { write: 1 });
    const isOverwritten = await this.#put(object, { write: 2 });
    const stored = await this.#get<{ write: number }>(object);
    await this.#store.remove([object]).catch(() => {});
    if (!isOverwritten && stored?.write === 1) return;
    throw new NodeError(
      "fleet_refused",
      `Cannot use ${this.name} for a fleet: it accepted a second write to the same object; ` +
        "use a store that supports conditional writes (If-None-Match)",
    );
  }

  async #put(object: string, value: object): Promise<boolean> {
    const bytes = encodeCheckedJson({ version: VERSION, ...value });
    try {
      return await this.#counted(this.#store.put(object, [bytes], this.#clock.wallMs()));
    } catch (error) {
      throw this.#failure(messageOf(error), error);
    }
  }

  async #get<T>(object: string): Promise<T | undefined> {
    try {
      const bytes = await this.#counted(this.#store.get(object));
      if (bytes === undefined) return undefined;
      const { version, ...value } = decodeCheckedJson(bytes) as { version: number };
      if (version === VERSION) return value as T;
      throw new Error(
        `it has version ${version}, but this program knows version ${VERSION}; upgrade walraft`,
      );
    } catch (error) {
      throw this.#failure(`${object}: ${messageOf(error)}`, error);
    }
  }

  #failure(reason: string, cause?: unknown): NodeError {
    const message = `Cannot use the fleet's store ${this.name}: ${reason}`;
    return new NodeError("fleet_unavailable", message, {}, { cause });
  }
}

function rosterObject(revision: number): string {
  return `clusters/${padded(revision)}`;
}

function leaderNotesOf(clusterId: string): string {
  return `leaders/${clusterId}/`;
}

/** Claims are kept apart from moves, so that the check at startup lists only the names that have moved. */
function ownerObject(name: string, epoch: number): string {
  return epoch === 0 ? `claims/${escapeName(name)}` : `${MOVES}${escapeName(name)}/${padded(epoch)}`;
}

function padded(number: number): string {
  return String(number).padStart(8, "0");
}

/** The store may be a directory in a case-insensitive file system. */
function escapeName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `!${letter.toLowerCase()}`);
}

function unescapeName(escaped: string): string {
  return escaped.replace(/!([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
