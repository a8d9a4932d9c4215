import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds, NodeId } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock, Random } from "../../../core/base/ports.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { Statement } from "../../../core/sql/values.ts";
import { TRANSIENT_TABLES } from "../../../core/base/tables/transient_tables.ts";

/** `other` covers `@libsql/client` and every client that does not identify itself. */
const DRIVERS = ["replica", "python", "go", "other"] as const;

export interface SwitchOwner {
  /** Stands for a database and a token, which several programs can share. */
  readonly client: string;
  readonly driver: typeof DRIVERS[number];
}

/** One `PRAGMA foreign_keys = OFF` that no ON has followed yet. */
interface Switch {
  readonly driver: SwitchOwner["driver"];
  readonly id: string;
  readonly createdMs: Milliseconds;
  /**
   * - `open`: the client's connection carries the setting.
   * - `closed`: the other end closed the connection, so the client probably exited.
   * - `lost`: the client may continue on any connection.
   */
  readonly state: "open" | "closed" | "lost";
}

/** What a client may still expect of an OFF that it sent on another stream. */
export type LostSetting =
  /** Its stream wrote nothing, so the OFF was meant for later statements. */
  | { readonly kind: "unused" }
  /** Its stream has used it, as a dump does. `copied` lists the tables that the stream copied and did not drop. */
  | { readonly kind: "used"; readonly copied: readonly string[] };

/** Follows the random part of a used switch's ID, and precedes a JSON list. */
const USED = " used ";
/** The name includes the format version. `node` received the PRAGMA, and is NULL in the state `closed`. */
const TABLE = TRANSIENT_TABLES.foreignKeySwitches;
const CREATE = `CREATE TABLE IF NOT EXISTS ${TABLE} (client TEXT NOT NULL, id TEXT NOT NULL, node INTEGER,
  created_ms INTEGER NOT NULL, UNIQUE (client, id)) STRICT`;
/** Each write reads its client's rows, and one client must not displace the rows of others. */
const PER_CLIENT_MAX = 100;
const removeExcess = (where: string, count: number): string =>
  `DELETE FROM ${TABLE} WHERE rowid IN (SELECT rowid FROM ${TABLE} WHERE ${where}
    ORDER BY node IS NULL, rowid DESC LIMIT -1 OFFSET ${count})`;
const REQUEST = { database: SETTINGS_DATABASE, timeoutMs: LIMITS.requestMsDefault, ...AS_ROWS } as const;
/** The forwarding protocol that asks a node whether a switch is `open`. The response is empty if it is not. */
const IS_OPEN = "hrana_switch_1";
/** A write waits for this call, so a slower node counts as stopped. */
const IS_OPEN_MS_MAX = 2_000;
const ID_BYTES = 8;

/**
 * Records in the settings database that a libSQL client has turned foreign keys off, so that the fact survives its
 * stream, a restart and a failover. All drivers with the same database and token share one record.
 */
export class ForeignKeySwitches {
  /** The IDs of this process's `open` switches. */
  readonly open = new Set<string>();
  /** The IDs whose node did not respond, with the time of the next attempt. */
  readonly #retryMs = new RecentMap<string, Milliseconds>(LIMITS.hranaStreamsMax);
  readonly #node: NodeService;
  readonly #clock: Clock;
  readonly #random: Random;

  constructor(node: NodeService, clock: Clock, random: Random) {
    this.#node = node;
    this.#clock = clock;
    this.#random = random;
    node.handleForwarded(
      IS_OPEN,
      (id) => Promise.resolve(this.open.has(new TextDecoder().decode(id)) ? id : new Uint8Array(0)),
    );
  }

  newId(): string {
    return this.#random.bytes(ID_BYTES).toHex();
  }

  async add(owner: SwitchOwner, id: string): Promise<void> {
    const client = storedName(owner);
    await this.#node.createDatabase(SETTINGS_DATABASE, false, REQUEST.timeoutMs);
    const row = [client, id, this.#node.nodeId, Math.floor(this.#clock.wallMs())];
    await this.#write([
      { sql: `REPLACE INTO ${TABLE} VALUES (?, ?, ?, ?)`, parameters: row },
      { sql: removeExcess("client = ?", PER_CLIENT_MAX), parameters: [client] },
      { sql: removeExcess("true", LIMITS.hranaStreamsMax), parameters: [] },
    ]);
  }

  async addUsed(owner: SwitchOwner, copied: readonly string[]): Promise<void> {
    await this.add(owner, this.newId() + USED + JSON.stringify(copied));
  }

  async markClosed(owner: SwitchOwner, id: string): Promise<void> {
    const sql = `UPDATE ${TABLE} SET node = NULL WHERE client = ? AND id = ?`;
    await this.#write([{ sql, parameters: [storedName(owner), id] }]).finally(() => this.open.delete(id));
  }

  /**
   * Records an ON. Without an ID, it ends only one recent switch, so that concurrent migrations stay protected.
   * If no switch is recent, it ends all that are not `open`. Only a replica can end a replica's switch.
   */
  async remove({ client, driver }: SwitchOwner, id?: string): Promise<void> {
    const all = id === undefined ? await this.#list(client) : [];
    const ended = all.filter((each) =>
      each.state !== "open" && (each.driver !== "replica" || driver === "replica")
    );
    const own = ended.filter((each) => each.driver === driver);
    const candidates = own.length > 0 && driver === "replica" ? own : ended;
    const justLost = candidates.filter((each) => this.#wasJustLost(each));
    // No ON follows a dump, so an ON belongs to an unused switch if there is one.
    const unused = justLost.filter((each) => !each.id.includes(USED));
    const recent = unused.length > 0 ? unused : justLost;
    const only = id === undefined
      ? recent.findLast((each) => own.includes(each)) ?? recent.at(-1)
      : { driver, id };
    const sql = `DELETE FROM ${TABLE} WHERE client = ? AND id = ?`;
    const changes = (only === undefined ? candidates : [only]).map((each) => (
      { sql, parameters: [storedName({ client, driver: each.driver }), each.id] }
    ));
    if (changes.length > 0) await this.#write(changes);
  }

  /**
   * Returns undefined unless the client may believe that foreign keys are off. A replica's switch that is not `lost` most likely
   * belongs to another replica, but an undetected proxy cannot be ruled out.
   */
  async lostSetting({ client, driver }: SwitchOwner): Promise<LostSetting | undefined> {
    const ids = (await this.#list(client))
      .filter((each) => this.#wasJustLost(each) || (driver === "replica" && each.driver === "replica"))
      .map(({ id }) => id);
    if (ids.length === 0) return undefined;
    if (ids.some((id) => !id.includes(USED))) return { kind: "unused" };
    return {
      kind: "used",
      copied: ids.flatMap((id) => JSON.parse(id.slice(id.indexOf(USED) + USED.length))),
    };
  }

  async hasLostReplica({ client }: SwitchOwner): Promise<boolean> {
    return (await this.#list(client, ["replica"])).some(({ state }) => state === "lost");
  }

  /** Whether the migration that made the switch may still be running on another connection. */
  #wasJustLost({ state, createdMs }: Switch): boolean {
    return state === "lost" && createdMs > this.#clock.wallMs() - LIMITS.hranaLostSettingMsMax;
  }

  /** Returns the client's switches, oldest first. */
  async #list(client: string, drivers: readonly SwitchOwner["driver"][] = DRIVERS): Promise<Switch[]> {
    const names = drivers.map((driver) => storedName({ client, driver }));
    const rows = await this.#read(names);
    const isOpen = await Promise.all(rows.map(([id, node]) => node !== null && this.#isOpen(id, node)));
    const lost = new Set(rows.filter(([, node], at) => node !== null && !isOpen[at]).map(([id]) => id));
    // A switch that ended after the first read only appears to be lost.
    return (lost.size === 0 ? rows : await this.#read(names)).map(([id, node, createdMs, name]) => ({
      driver: drivers[names.indexOf(name)]!,
      id,
      createdMs,
      state: node === null ? "closed" : lost.has(id) ? "lost" : "open",
    }));
  }

  async #read(
    names: readonly string[],
  ): Promise<[id: string, node: NodeId | null, createdMs: Milliseconds, name: string][]> {
    const sql = `SELECT id, node, created_ms, client FROM ${TABLE} WHERE client IN (${
      names.map(() => "?")
    }) ORDER BY rowid`;
    try {
      const { fields } = await this.#node.query({
        ...REQUEST,
        sql,
        parameters: names,
        level: "linearizable",
      });
      return toRows(fields.bytes);
    } catch (error) {
      if (isNothingSet(error)) return [];
      throw error;
    }
  }

  async #isOpen(id: string, node: NodeId): Promise<boolean> {
    if (this.#clock.nowMs() < (this.#retryMs.get(id) ?? -Infinity)) return false;
    try {
      const message = { protocol: IS_OPEN, body: new TextEncoder().encode(id) };
      return (await this.#node.forward(node, message, IS_OPEN_MS_MAX)).length > 0;
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      this.#retryMs.set(id, this.#clock.nowMs() + LIMITS.hranaStreamIdleMsMax);
      return false;
    }
  }

  async #write(changes: readonly Statement[]): Promise<void> {
    await this.#node.write({
      ...REQUEST,
      kind: "batch",
      statements: [{ sql: CREATE, parameters: [] }, ...changes],
    });
  }
}

/** Returns the `client` column. */
function storedName({ client, driver }: SwitchOwner): string {
  return driver === "replica" ? client : `${client} ${driver}`;
}
