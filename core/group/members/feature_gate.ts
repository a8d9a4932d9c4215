import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../base/ids.ts";
import { lacksFeature } from "../../base/peer_features.ts";
import type { Caller } from "../../base/ports.ts";
import { isNewKind } from "../../pages/entry_body.ts";
import { EntryType, type Message } from "../../raft/message.ts";
import type { GroupContext } from "../group_context.ts";
import type { MemberVersions } from "./member_versions.ts";

export interface FeatureGateOptions {
  /** Reports whether the group's files contain rollback or branch data that older versions cannot read. */
  readonly onGatedEntries: (areInUse: boolean) => void;
  /** Reports that the cluster belongs to a fleet, whose fence older versions would ignore. */
  readonly onFleet: () => void;
}

interface FeatureGateDeps
  extends FeatureGateOptions, Pick<GroupContext, "log" | "store" | "clock" | "events"> {
  readonly versions: MemberVersions;
}

/**
 * When the last branch or rollback entry reaches this age, the log is compacted early to remove it. If such
 * entries arrive at shorter intervals, early compaction never happens and the log keeps its usual length.
 */
const KEPT_MS = 600_000;

/**
 * Prevents rollback and branch entries (gated entries) from reaching nodes that run older versions. Those
 * versions would crash on such entries.
 */
export class FeatureGate {
  readonly #deps: FeatureGateDeps;
  /** The last gated entry and the time it arrived. Entries from before startup count as old. */
  #last: { readonly index: LogIndex; readonly sinceMs: Milliseconds };
  #wereInLog = false;
  #isMarked: boolean | undefined;
  /** The nodes that receive no further entries until they reconnect. */
  readonly heldBack = new Set<NodeId>();

  constructor(deps: FeatureGateDeps) {
    this.#deps = deps;
    this.#last = { index: deps.store.lastNewKindIndex, sinceMs: -Infinity };
  }

  get areInLog(): boolean {
    const { store, log } = this.#deps;
    return store.lastNewKindIndex >= log.firstIndex();
  }

  get areReadByAll(): boolean {
    return this.#deps.versions.supports("gated_entries", { ignoresUnknown: this.areInLog });
  }

  /**
   * Call on the leader before proposing a gated entry, in the same turn of the event loop.
   * @param attempt the start of the error message, such as "Cannot roll back shop"
   * @throws NodeError naming a node that might be too old to read the entry
   */
  requireSupportOnAllNodes(attempt: string): void {
    const rejection = this.#deps.versions.rejection("gated_entries", "rollbacks and branches", {
      ignoresUnknown: this.areInLog,
    });
    if (rejection !== undefined) throw new NodeError("statement_refused", `${attempt}: ${rejection}`);
  }

  /** Whether the log has an entry that the node is too old to read. */
  blocks(id: NodeId): boolean {
    return (this.areInLog && this.#deps.versions.lacks(id, "gated_entries")) || this.#lacksFence(id);
  }

  /** An older node would serve the databases that have moved, so it receives no data from a cluster in a fleet. */
  #lacksFence(id: NodeId): boolean {
    return this.#deps.store.placements.membership() !== undefined && this.#deps.versions.lacks(id, "fleets");
  }

  /** @throws NodeError if the cluster belongs to a fleet, and the caller is too old for that */
  requireFence({ version }: Caller): void {
    if (!lacksFeature(version, "fleets") || this.#deps.store.placements.membership() === undefined) return;
    throw new NodeError(
      "membership_change_refused",
      "Cannot send data to a node with an older version of walraft: the cluster belongs to a fleet. Upgrade that node",
    );
  }

  /** @throws NodeError if the joining node is too old to read the log */
  requireAdmission({ version }: Caller): void {
    if (!lacksFeature(version, "gated_entries") || !this.areInLog) return;
    throw new NodeError(
      "membership_change_refused",
      "Cannot add a node with an older version of walraft: the Raft log contains a rollback or a branch that this " +
        "version cannot read. Upgrade the new node",
    );
  }

  /**
   * Whether the message must be dropped because its receiver cannot read a rollback or branch entry in it.
   * That happens if the receiver was downgraded.
   */
  holdsBack(message: Message): boolean {
    const { versions, events } = this.#deps;
    if (message.kind === "append" && this.#lacksFence(message.to)) {
      const advice = "its version of walraft has no fleets; upgrade it";
      if (!this.heldBack.has(message.to)) events.event("member_too_old", { member: message.to, advice });
      this.heldBack.add(message.to);
      return true;
    }
    if (message.kind !== "append" || !versions.lacks(message.to, "gated_entries")) return false;
    const entry = message.entries.find(({ type, data }) => type === EntryType.data && isNewKind(data));
    if (entry === undefined) return false;
    if (!this.heldBack.has(message.to)) {
      const advice = "its version of walraft cannot read this rollback or branch; upgrade it";
      events.event("member_too_old", { member: message.to, index: entry.index, advice });
    }
    this.heldBack.add(message.to);
    return true;
  }

  /**
   * The index of the last rollback or branch entry if that entry is at least `KEPT_MS` old; otherwise
   * undefined. Even a short log should be compacted through this index, so that older versions can open the
   * log again.
   */
  get outdatedIndex(): LogIndex | undefined {
    const { index, sinceMs } = this.#last;
    return this.areInLog && this.#deps.clock.nowMs() - sinceMs >= KEPT_MS ? index : undefined;
  }

  /**
   * Updates the flag in `node.json` that prevents older versions from opening the data directory. Call after
   * entries are appended, on every tick, and when the files are closed.
   */
  refresh(): void {
    const { store, clock, events, onGatedEntries } = this.#deps;
    if (store.placements.membership(store.publishedIndex) !== undefined) this.#deps.onFleet();
    const { areInLog } = this;
    const index = store.lastNewKindIndex;
    if (index !== this.#last.index) this.#last = { index, sinceMs: clock.nowMs() };
    if (this.#wereInLog && !areInLog) {
      this.heldBack.clear();
      events.event("log_readable_by_older_versions", {});
    }
    this.#wereInLog = areInLog;
    // Keep the flag until the files of rolled-back databases are renamed. An older version would mistake
    // those files for the files of the replacement databases.
    const isMarked = areInLog || (this.#isMarked !== false && store.misnamed.length > 0);
    if (isMarked !== this.#isMarked) onGatedEntries(isMarked);
    this.#isMarked = isMarked;
  }
}
