/** Keeps a move from leaving a named lock, or a consumer's unread changes, behind in the source. */
import { TRANSIENT_TABLES } from "../../../core/base/tables/transient_tables.ts";
import { HOLDS_TABLE, IS_CONSUMER } from "../../../core/group/holds/hold_table.ts";
import { readSettings } from "../../client/cluster/settings_rows.ts";
import { isWalraftError } from "../../client/mod.ts";
import type { Peer } from "./peers.ts";
import { MoveRefused } from "./settings_changes.ts";

/** A lock's name starts with its database's. */
const SELECT_LOCK = `SELECT substr(name, length(?1) + 2) FROM ${TRANSIENT_TABLES.namedLocks}
  WHERE instr(name, ?1 || '/') = 1 AND expires_ms >= unixepoch('subsec') * 1000 LIMIT 1`;
/** The others already have a reset ahead of them. */
const SELECT_CONSUMERS =
  `SELECT name FROM ${HOLDS_TABLE} WHERE database = ? AND ${IS_CONSUMER} AND cluster = ?`;

export class DependentClients {
  readonly #source: Peer;
  readonly #name: string;
  readonly #resetsConsumers: boolean;

  /** @param resetsConsumers whether the user accepts the loss of unread changes */
  constructor(source: Peer, name: string, resetsConsumers: boolean) {
    this.#source = source;
    this.#name = name;
    this.#resetsConsumers = resetsConsumers;
  }

  /** @throws MoveRefused */
  async check(): Promise<void> {
    await Promise.all([this.#requireNoLock(), this.checkConsumers()]);
  }

  /** A sealed database cannot list its consumers, so call this between the last round and the seal. */
  async checkConsumers(): Promise<void> {
    const { client, call } = this.#source;
    if ((await this.#consumers()).length === 0) return;
    const consumers = await client.database(this.#name).consumers.list(call).catch((error) =>
      // The move reports a database that was dropped meanwhile.
      isWalraftError(error, "database_not_found") ? [] : Promise.reject(error)
    );
    requireNone(
      consumers.filter(({ lagBytes, expired }) => lagBytes > 0 && !expired).map(({ name }) => name),
    );
  }

  /** No client can acquire a lock from now on. See `requireOwnLocks`. */
  async checkSealed(hasChanged: boolean): Promise<void> {
    await Promise.all([this.#requireNoLock(), hasChanged && this.#consumers().then(requireNone)]);
  }

  async #consumers(): Promise<string[]> {
    if (this.#resetsConsumers) return [];
    const { client, call, clusterId } = this.#source;
    return (await readSettings<[string]>(client, SELECT_CONSUMERS, [this.#name, clusterId], call)).flat();
  }

  async #requireNoLock(): Promise<void> {
    const { client, call } = this.#source;
    const [row] = await readSettings<[string]>(client, SELECT_LOCK, [this.#name], call);
    if (row === undefined) return;
    throw new MoveRefused(
      `a MySQL client holds its named lock ${
        JSON.stringify(row[0])
      }; wait until it is released, or stop that client`,
    );
  }
}

function requireNone(consumers: readonly string[]): void {
  if (consumers.length === 0) return;
  throw new MoveRefused(
    `these consumers have unread changes, which a move discards: ${consumers.join(", ")}. ` +
      "Pause the writes until they have caught up, or pass --reset-consumers",
  );
}
