import type { NodeId } from "../../base/ids.ts";
import type { KeyTableName } from "../../sql/writer/key_table.ts";

/** Members that speak this version of their protocol find idempotency keys under both names of their table. */
const FINDS_HIDDEN_KEYS = 3;
/** Members that speak this version learn from each connection where its other end is reached; older ones have to be told by a call. */
const RECEIVES_ADDRESSES = 4;
/** Members that speak this version run procedures, and know the tables `sqlite_walraft_…`. */
const RUNS_PROCEDURES = 5;
/** Members that speak this version read the entries of rollbacks and branches. */
export const READS_GATED_ENTRIES = 6;

/**
 * What the other members can read, told by the version of the protocol that they speak. Nothing is written in a new form before
 * all of them can read it, because any of them may lead.
 */
export class MemberVersions {
  #others: readonly NodeId[] = [];
  readonly #versions = new Map<NodeId, number>();
  readonly #mayGoBack: boolean;
  /** The name for the table of keys that all know; undefined: a member has not been heard of since this node started. */
  keyTable: KeyTableName | undefined;

  /** @param mayGoBack the cluster began with version 0.1, and all of it may return to that at once */
  constructor(mayGoBack = false) {
    this.#mayGoBack = mayGoBack;
  }

  setOthers(ids: readonly NodeId[]): void {
    this.#others = ids;
    this.#conclude();
  }

  /** A connection to the member came up; it may run another version than before. */
  heard(id: NodeId, version: number): void {
    this.#versions.set(id, version);
    this.#conclude();
  }

  /** Nothing is said of members that have not been heard of: no call would reach them. */
  lacksAddresses(id: NodeId): boolean {
    return (this.#versions.get(id) ?? RECEIVES_ADDRESSES) < RECEIVES_ADDRESSES;
  }

  /** Every member can read a membership that names certificates: that came with version 4, too. One of version 0.1 would end itself. */
  get readCertificates(): boolean {
    return !this.#others.some((id) => this.lacksAddresses(id));
  }

  /**
   * Why no database may get a table of walraft's own now: a member would not know it. Undefined: all do.
   *
   * @param areReachable some database has one. Then a member that has not been heard of knows them, too: its older program would not start
   */
  systemTablesRejection(areReachable: boolean): string | undefined {
    return this.#rejection("procedures", RUNS_PROCEDURES, areReachable);
  }

  /**
   * Why the log may get no entry of a rollback or a branch now. Undefined: all members read them.
   *
   * @param areReachable the log has one. Then a member that has not been heard of has said before that it reads them
   */
  featureGateRejection(areReachable: boolean): string | undefined {
    return this.#rejection("rollbacks and branches", READS_GATED_ENTRIES, areReachable);
  }

  /** @param version of a member that asks before it takes part */
  lacksGatedEntries(id: NodeId, version = this.#versions.get(id)): boolean {
    return (version ?? READS_GATED_ENTRIES) < READS_GATED_ENTRIES;
  }

  #rejection(feature: string, since: number, isInUse: boolean): string | undefined {
    for (const id of this.#others) {
      const version = this.#versions.get(id) ?? (isInUse ? since : undefined);
      if (version === undefined) {
        return `member ${id} may run an older version of walraft, which has no ${feature}: it has not been heard of since ` +
          "this node started. Start it, or remove it from the cluster";
      }
      if (version < since) {
        return `member ${id} runs an older version of walraft, which has no ${feature} (it speaks version ${version} of the ` +
          `protocol between members, they came with ${since}). Upgrade it, then try again`;
      }
    }
    return undefined;
  }

  #conclude(): void {
    const versions = this.#others.map((id) => this.#versions.get(id));
    const hasOlder = versions.some((version) => version !== undefined && version < FINDS_HIDDEN_KEYS);
    if (hasOlder || this.#mayGoBack) {
      this.keyTable = "plain";
    } else this.keyTable = versions.includes(undefined) ? undefined : "hidden";
  }
}
