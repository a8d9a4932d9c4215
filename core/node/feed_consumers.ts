import { NodeError } from "../base/errors.ts";
import type { LogIndex, Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import { RecentMap } from "../base/recent_map.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../base/settings.ts";
import type { Group } from "../group/group.ts";
import {
  advanceConsumer,
  deleteConsumer,
  deleteOrphans,
  type HoldRow,
  renewLease,
  SELECT_CONSUMERS,
  toHold,
} from "../group/holds/hold_table.ts";
import { describeDatabase } from "../group/reads/read_path.ts";
import type { Consumer } from "../service/consumers.ts";
import type { Databases } from "../service/databases.ts";
import type { Sql } from "../service/sql.ts";
import type { Statement } from "../sql/values.ts";

type SettingsNode = Pick<Sql, "query" | "write"> & Pick<Databases, "createDatabase">;

const NAME_PATTERN = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$/;
const NAME_RULE =
  "use 1 to 64 letters, digits, hyphens, underscores or periods, starting with a letter or digit";
/** The time limit for writing a lease, which covers an election. Attempts are at least twice this far apart. */
const LEASE_WRITE_MS = 5_000;

/** Writes the history holds of the change feed: the positions of named consumers, and the lease of all readers. */
export class FeedConsumers {
  readonly #node: SettingsNode;
  readonly #group: Group;
  readonly #requireDatabases: (action: string) => void;
  /** The latest attempt to write each database's lease. */
  readonly #leases = new RecentMap<string, { readonly startMs: Milliseconds; readonly done: Promise<void> }>(
    LIMITS.historyHoldsMax,
  );

  /** @param requireDatabases throws if this node is a spare */
  constructor(node: SettingsNode, group: Group, requireDatabases: (action: string) => void) {
    this.#node = node;
    this.#group = group;
    this.#requireDatabases = requireDatabases;
  }

  /**
   * Makes every node keep the database's recent history, so that its reader can continue on any of them. Call it
   * for each read of the feed. It waits only if the database has no lease yet, and never fails: without a lease,
   * this node still keeps the history.
   */
  async follow(database: string): Promise<void> {
    const { holds, options: { clock, clusterId, events } } = this.#group;
    holds.follow(database);
    const wallMs = Math.floor(clock.wallMs());
    const leftMs = holds.leasedUntilMs(database) - wallMs;
    // A lease on the settings database would appear in that database's own feed.
    if (leftMs > LIMITS.feedLeaseMs / 2 || database === SETTINGS_DATABASE) return;
    let attempt = this.#leases.get(database);
    if (attempt === undefined || clock.nowMs() - attempt.startMs > 2 * LEASE_WRITE_MS) {
      const done = this.#write(renewLease(database, wallMs, clusterId), clock.nowMs() + LEASE_WRITE_MS)
        .catch((error) => events.event("history_not_held", { database, error: String(error) }));
      this.#leases.set(database, attempt = { startMs: clock.nowMs(), done });
    }
    if (leftMs <= 0) await attempt.done;
  }

  /** See `Consumers.listConsumers`. */
  async list(database: string, timeoutMs: Milliseconds): Promise<Consumer[]> {
    const consumers = await this.#read(database, this.#begin("list consumers", timeoutMs));
    // A dropped database can still have consumers. Otherwise, report that it does not exist.
    if (consumers.length === 0) this.#group.reads.find(database);
    return consumers;
  }

  /** @throws NodeError `not_found` if the consumer does not exist */
  async find(database: string, name: string, timeoutMs: Milliseconds): Promise<Consumer> {
    requireConsumerName(name);
    const consumer = (await this.list(database, timeoutMs)).find((each) => each.name === name);
    if (consumer !== undefined) return consumer;
    throw new NodeError(
      "not_found",
      `Database ${database} has no consumer ${name}; create it with PUT /v1/databases/${database}/consumers/${name}`,
    );
  }

  /** See `Consumers.acknowledge`. */
  async acknowledge(
    database: string,
    name: string,
    given: LogIndex | undefined,
    timeoutMs: Milliseconds,
  ): Promise<Consumer> {
    const { holds, reads, options: { clock, clusterId, store } } = this.#group;
    const deadlineMs = this.#begin("store a consumer's position", timeoutMs);
    requireConsumerName(name);
    if (database === SETTINGS_DATABASE) throw settingsHaveNoConsumers();
    const before = await this.#read(database, deadlineMs);
    const changedAt = describeDatabase(reads.find(database)).index;
    const position = given ?? changedAt;
    if (position > store.publishedIndex) throw beyondLog(position, store.publishedIndex);
    const known = before.find((each) => each.name === name);
    if (known !== undefined && (given === undefined || known.position >= Math.min(given, changedAt))) {
      return known;
    }
    if (known === undefined && before.length >= LIMITS.consumersPerDatabaseMax) {
      throw tooMany(name, `database ${database}`, "consumersPerDatabaseMax");
    }
    // Keep the history from now on, because the database may change before the new consumer is replicated.
    if (known === undefined) holds.follow(database);
    const advance = advanceConsumer(
      { database, name, position, updatedMs: Math.floor(clock.wallMs()) },
      clusterId,
    );
    const attempt = async (first: readonly Statement[]): Promise<Consumer | undefined> => {
      await this.#write([...first, ...advance], deadlineMs);
      return (await this.#read(database, deadlineMs)).find((each) => each.name === name);
    };
    // If the cluster is at its limit, delete the consumers of dropped databases and try again.
    const consumer = await attempt([]) ??
      await attempt([deleteOrphans(holds.orphans, store.publishedIndex, clusterId)]);
    if (consumer === undefined) throw tooMany(name, "the cluster", "historyHoldsMax");
    return consumer;
  }

  /** See `Consumers.deleteConsumer`. */
  async delete(database: string, name: string, timeoutMs: Milliseconds): Promise<boolean> {
    const deadlineMs = this.#begin("delete a consumer", timeoutMs);
    requireConsumerName(name);
    if (!(await this.#read(database, deadlineMs)).some((each) => each.name === name)) return false;
    await this.#write([deleteConsumer(database, name)], deadlineMs);
    return true;
  }

  /** Returns a call's deadline. */
  #begin(action: string, timeoutMs: Milliseconds): Milliseconds {
    this.#requireDatabases(action);
    return this.#group.options.clock.nowMs() + timeoutMs;
  }

  /** The query is linearizable, so this node has caught up when it returns, even if there is no table. */
  async #read(database: string, deadlineMs: Milliseconds): Promise<Consumer[]> {
    const { holds, options: { clock, clusterId } } = this.#group;
    try {
      const { fields } = await this.#node.query({
        database: SETTINGS_DATABASE,
        sql: SELECT_CONSUMERS,
        parameters: [database],
        level: "linearizable",
        timeoutMs: deadlineMs - clock.nowMs(),
        ...AS_ROWS,
      });
      return toRows<HoldRow>(fields.bytes).map((row) => toHold(row, clusterId)).map((hold) => {
        const { name, position = 0, updatedMs } = hold;
        return { name, position, updatedMs, ...holds.lagOf(hold) };
      });
    } catch (error) {
      if (isNothingSet(error)) return [];
      throw error;
    }
  }

  async #write(statements: readonly Statement[], deadlineMs: Milliseconds): Promise<void> {
    const { clock, store } = this.#group.options;
    const database = SETTINGS_DATABASE;
    if (store.find(database) === undefined) {
      await this.#node.createDatabase(database, false, deadlineMs - clock.nowMs());
    }
    await this.#node.write({
      database,
      kind: "batch",
      statements,
      timeoutMs: deadlineMs - clock.nowMs(),
      ...AS_ROWS,
    });
  }
}

function requireConsumerName(name: string): void {
  if (NAME_PATTERN.test(name)) return;
  const message = `Cannot use ${JSON.stringify(name.slice(0, 100))} as a consumer name: ${NAME_RULE}`;
  throw new NodeError("bad_request", message, { field: "consumer" });
}

function settingsHaveNoConsumers(): NodeError {
  return new NodeError(
    "bad_request",
    `Cannot create a consumer of ${SETTINGS_DATABASE}: it stores the positions, so every acknowledgment would be a ` +
      "new change; read its feed without a consumer",
  );
}

function beyondLog(position: LogIndex, last: LogIndex): NodeError {
  return new NodeError(
    "bad_request",
    `Cannot acknowledge index ${position}: the Raft log ends at ${last}; use an index from the change feed`,
    { field: "position" },
  );
}

function tooMany(
  name: string,
  owner: string,
  limit: "consumersPerDatabaseMax" | "historyHoldsMax",
): NodeError {
  return new NodeError(
    "bad_request",
    `Cannot create consumer ${name}: ${owner} already has ${
      LIMITS[limit]
    } consumers; delete one that is no longer used`,
    { limit: { name: limit, value: LIMITS[limit] } },
  );
}
