import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../base/ids.ts";
import type { Caller } from "../../base/ports.ts";
import { isNewKind } from "../../pages/entry_body.ts";
import { EntryType, type Message } from "../../raft/message.ts";
import type { GroupOptions } from "../group_options.ts";
import { type MemberVersions, READS_GATED_ENTRIES } from "./member_versions.ts";

export interface FeatureGateDeps
  extends Pick<GroupOptions, "log" | "store" | "clock" | "events" | "onGatedEntries"> {
  readonly versions: MemberVersions;
}

/** Who branches more often than this keeps a log of the usual length. */
const KEPT_MS = 600_000;

/**
 * Keeps the entries of rollbacks and branches away from versions that cannot read them, and would end. README.md, "Members of
 * older versions", has the rules.
 */
export class FeatureGate {
  readonly #deps: FeatureGateDeps;
  /** The last such entry, and when it came; those from before the start of this node count as old. */
  #last: { readonly index: LogIndex; readonly sinceMs: Milliseconds };
  #wereInLog = false;
  #isMarked: boolean | undefined;
  /** Members that get no further entries, until they connect again. */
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
    return this.#deps.versions.featureGateRejection(this.areInLog) === undefined;
  }

  /**
   * To be called on the leader before such an entry is proposed, in the same turn.
   *
   * @param attempt begins the error's message: "Cannot roll back shop"
   * @throws NodeError that names a member which may not read it
   */
  mustBeReadByAll(attempt: string): void {
    const rejection = this.#deps.versions.featureGateRejection(this.areInLog);
    if (rejection !== undefined) throw new NodeError("statement_refused", `${attempt}: ${rejection}`);
  }

  /** @throws NodeError when the node that asks for a place in the cluster cannot read the log */
  mustAdmit({ version = READS_GATED_ENTRIES }: Caller): void {
    if (version >= READS_GATED_ENTRIES || !this.areInLog) return;
    throw new NodeError(
      "membership_change_refused",
      "Cannot add a node with an older version of walraft: the log has a rollback or a branch, which that version cannot " +
        "read. Upgrade the new node",
    );
  }

  /** Whether the message has to be dropped: a member has come back with an older version before it had such an entry. */
  holdsBack(message: Message): boolean {
    const { versions, events } = this.#deps;
    if (message.kind !== "append" || !versions.lacksGatedEntries(message.to)) return false;
    const entry = message.entries.find(({ type, data }) => type === EntryType.data && isNewKind(data));
    if (entry === undefined) return false;
    if (!this.heldBack.has(message.to)) {
      const advice = "its version of walraft cannot read this rollback or branch; upgrade it";
      events.event("member_too_old", { member: message.to, index: entry.index, advice });
    }
    this.heldBack.add(message.to);
    return true;
  }

  /** The entry up to which the log should go, however short it is, so that older versions can open it again. */
  get outdatedIndex(): LogIndex | undefined {
    const { index, sinceMs } = this.#last;
    return this.areInLog && this.#deps.clock.nowMs() - sinceMs >= KEPT_MS ? index : undefined;
  }

  /** Keeps `node.json` true. To be called when entries were appended, with every tick, and when the files are closed. */
  refresh(): void {
    const { store, clock, events, onGatedEntries } = this.#deps;
    const { areInLog } = this;
    const index = store.lastNewKindIndex;
    if (index !== this.#last.index) this.#last = { index, sinceMs: clock.nowMs() };
    if (this.#wereInLog && !areInLog) {
      this.heldBack.clear();
      events.event("log_readable_by_older_versions", {});
    }
    this.#wereInLog = areInLog;
    // An older version would take the files of an undone database for those of its successor.
    const isMarked = areInLog || (this.#isMarked !== false && store.misnamed.length > 0);
    if (isMarked !== this.#isMarked) onGatedEntries(isMarked);
    this.#isMarked = isMarked;
  }
}
