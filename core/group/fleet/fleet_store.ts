/** The write-once objects that the clusters of a fleet share. README.md describes their format. */
import type { ObjectStore } from "../../archive/object_store.ts";
import { isWriteOnce } from "../../archive/write_once_probe.ts";
import { NodeError } from "../../base/errors.ts";
import type { Clock, Random } from "../../base/ports.ts";
import { messageOf } from "../../base/thrown.ts";
import { decodeCheckedJson, encodeCheckedJson } from "../../codec/checked_json.ts";
import type { Arrival, FleetCluster, Roster } from "../../pages/placements.ts";

const VERSION = 1;
const ROSTERS = "clusters/";
const CLAIMS = "claims/";
const MOVES = "moves/";
const ALARMS = "alarms/";
const CLOSED = ".closed";
/** A store that loses the race for one name in two is then detected 99.6% of the time. */
const PROBE_COUNT = 8;
const MOVE_OBJECT = /^moves\/([^/]+)\/(\d{8})(\.intent)?$/;

/** Names the owner of a database name in one epoch. */
export interface OwnerRecord {
  readonly cluster: string;
  /** Set if the epoch began with a completed move. */
  readonly arrival?: Arrival | undefined;
  /** Set if the previous owner handed over a name that has never had a database. */
  readonly isUnused?: true | undefined;
  /** Set if a repair wrote the record without knowing the original, or to overrule earlier records. */
  readonly isRebuilt?: true | undefined;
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

/** Keeps all clusters from creating and moving databases until a repair closes it. */
export interface Alarm {
  readonly cluster: string;
  readonly reason: string;
}

/** The store responds, but lacks objects that it once had. */
export class StoreIncomplete extends NodeError {
  readonly reason: string;

  constructor(store: string, reason: string) {
    super(
      "fleet_unavailable",
      `Cannot use the fleet's store ${store}: ${reason}; check the --fleet option, and run walraft fleet repair`,
    );
    this.reason = reason;
  }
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
      throw new StoreIncomplete(this.name, "it does not contain this cluster's fleet");
    }
    for (let next = newest; next !== undefined; next = await this.#get(rosterObject(next.revision + 1))) {
      newest = next;
    }
    return newest;
  }

  async hasRoster({ id, revision }: Roster): Promise<boolean> {
    return (await this.#get<Roster>(rosterObject(revision)))?.id === id;
  }

  rosterRevisions(): Promise<number[]> {
    return this.#numbersIn(ROSTERS);
  }

  /** Returns the roster with the highest revision, even if earlier ones are missing. */
  async lastRoster(): Promise<Roster | undefined> {
    const revision = (await this.rosterRevisions()).at(-1);
    return revision === undefined ? undefined : await this.#get(rosterObject(revision));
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

  /** Lists the epochs after 0 that have a record, even if earlier ones are missing. */
  epochsOf(name: string): Promise<number[]> {
    return this.#numbersIn(`${MOVES}${escapeName(name)}/`);
  }

  /** Lists the owner records of all names, without reading them. */
  async *allEpochs(): AsyncGenerator<{ readonly name: string; readonly epoch: number }> {
    for await (const object of this.#list(CLAIMS)) {
      yield { name: unescapeName(object.slice(CLAIMS.length)), epoch: 0 };
    }
    for await (const object of this.#list(MOVES)) {
      const [, escaped, digits, intent] = MOVE_OBJECT.exec(object) ?? [];
      if (escaped === undefined || intent !== undefined) continue;
      yield { name: unescapeName(escaped), epoch: Number(digits) };
    }
  }

  /** Records that the database that a move brought was dropped. */
  async addDrop(name: string, arrival: Arrival): Promise<void> {
    await this.#put(dropObject(name, arrival), {});
  }

  async hasDrop(name: string, arrival: Arrival): Promise<boolean> {
    return await this.#get(dropObject(name, arrival)) !== undefined;
  }

  /** Announces that the owner may seal the database for this epoch. */
  async announce(name: string, epoch: number): Promise<void> {
    await this.#put(`${ownerObject(name, epoch)}.intent`, {});
  }

  async *movedNames(): AsyncGenerator<MovedName> {
    let last: MovedName | undefined;
    for await (const object of this.#list(MOVES)) {
      const [, escaped, digits, intent] = MOVE_OBJECT.exec(object) ?? [];
      if (escaped === undefined) continue;
      const [name, epoch] = [unescapeName(escaped), Number(digits)];
      if (last !== undefined && last.name !== name) yield last;
      // An epoch's record is listed before its intent.
      if (intent === undefined) last = { name, epoch, hasIntent: false };
      else if (last?.name !== name || last.epoch < epoch) last = { name, epoch: epoch - 1, hasIntent: true };
    }
    if (last !== undefined) yield last;
  }

  /** A cluster's notes are numbered from 0. The count includes any that the store has lost. */
  async leaderNoteCount(clusterId: string): Promise<number> {
    return ((await this.#numbersIn(leaderNotesOf(clusterId))).at(-1) ?? -1) + 1;
  }

  leaderNote(clusterId: string, number: number): Promise<LeaderNote | undefined> {
    return this.#get(leaderNotesOf(clusterId) + padded(number));
  }

  /** Does nothing if the number is taken. */
  async addLeaderNote(clusterId: string, number: number, note: LeaderNote): Promise<void> {
    await this.#put(leaderNotesOf(clusterId) + padded(number), note);
  }

  async addMark(cluster: string, number: number): Promise<void> {
    await this.#put(marksOf(cluster) + padded(number), {});
  }

  async hasMark(cluster: string, number: number): Promise<boolean> {
    return await this.#get(marksOf(cluster) + padded(number)) !== undefined;
  }

  marksAfter(cluster: string, number: number): Promise<number[]> {
    return this.#numbersIn(marksOf(cluster), padded(Math.max(0, number)));
  }

  /** Ignores failures, because a bucket's policy may forbid deletions. */
  async removeMarks(cluster: string, numbers: readonly number[]): Promise<void> {
    if (numbers.length === 0) return;
    await this.#store.remove(numbers.map((number) => marksOf(cluster) + padded(number))).catch(() => {});
  }

  /** Returns the IDs of the alarms that have not been closed. */
  async openAlarms(): Promise<string[]> {
    const ids = await this.#namesIn(ALARMS);
    return ids.filter((id) => !id.endsWith(CLOSED) && !ids.includes(id + CLOSED));
  }

  alarm(id: string): Promise<Alarm | undefined> {
    return this.#get(ALARMS + id);
  }

  async addAlarm(id: string, alarm: Alarm): Promise<void> {
    await this.#put(ALARMS + id, alarm);
  }

  async closeAlarm(id: string): Promise<void> {
    await this.#put(ALARMS + id + CLOSED, {});
  }

  /** With a store that accepts two writes to one name, two clusters could own one database. */
  async requireWriteOnce(random: Random): Promise<void> {
    const id = random.bytes(16).toHex();
    const names = Array.from({ length: PROBE_COUNT }, (_, at) => `probes/${id}-${at}`);
    const holds = await this.#counted(isWriteOnce(this.#store, names, this.#clock.wallMs()))
      .catch((error) => Promise.reject(this.#failure(messageOf(error), error)));
    if (holds) return;
    throw new NodeError(
      "fleet_refused",
      `Cannot use ${this.name} for a fleet: it accepted a second write to the same object; ` +
        "use a store that supports atomic conditional writes (If-None-Match)",
    );
  }

  async *#list(prefix: string, after?: string): AsyncGenerator<string> {
    try {
      for await (const { name } of this.#store.list(prefix, after)) yield name;
    } catch (error) {
      throw this.#failure(messageOf(error), error);
    }
  }

  /** Returns the names in a small directory, without the prefix. */
  #namesIn(prefix: string, after?: string): Promise<string[]> {
    const names = this.#list(prefix, after && prefix + after);
    return this.#counted(Array.fromAsync(names, (name) => name.slice(prefix.length)));
  }

  async #numbersIn(prefix: string, after?: string): Promise<number[]> {
    return (await this.#namesIn(prefix, after)).filter((name) => /^\d{8}$/.test(name)).map(Number);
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
  return ROSTERS + padded(revision);
}

function marksOf(cluster: string): string {
  return `marks/${cluster}/`;
}

function dropObject(name: string, { index }: Arrival): string {
  return `drops/${escapeName(name)}/${index}`;
}

function leaderNotesOf(clusterId: string): string {
  return `leaders/${clusterId}/`;
}

/** Claims are kept apart from moves, so that the check at startup lists only the names that have moved. */
function ownerObject(name: string, epoch: number): string {
  return epoch === 0 ? CLAIMS + escapeName(name) : `${MOVES}${escapeName(name)}/${padded(epoch)}`;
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
