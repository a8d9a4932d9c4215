import type { NodeId } from "../../core/base/ids.ts";
import type { MemberCertificates } from "../../core/base/ports.ts";

/** Do not change this phrase. Peers recognize the rejection by it, because it has no code of its own. */
export const OTHER_OWNER = "is the certificate of member";

/** This node's view of which certificate belongs to which member. */
export class CertificateOwners {
  #members: MemberCertificates["members"] = [];
  #removed: ReadonlySet<string> = new Set();

  update({ members, removedCertificates = [] }: MemberCertificates): void {
    this.#members = members;
    this.#removed = new Set(removedCertificates);
  }

  /**
   * Returns the reason why the certificate `name` cannot authenticate `peer`, or undefined if it can. A peer
   * is admitted even if this node's member list lacks it. That peer may be a new leader, and only the leader
   * can bring the list up to date.
   * @param peer 0 for a new node, or for a machine that is rejoining after losing its disk
   */
  problem(name: string, peer: NodeId): string | undefined {
    const owner = this.#members.find(({ certificateName }) => certificateName === name);
    if (owner !== undefined) {
      return peer === 0 || owner.id === peer ? undefined : `${name} ${OTHER_OWNER} ${owner.id}, not ${peer}`;
    }
    if (this.#removed.has(name)) {
      return `the member with the certificate ${name} was removed; to rejoin, give its machine a certificate with a different name`;
    }
    const known = this.#members.find(({ id }) => id === peer)?.certificateName;
    return known === undefined ? undefined : `member ${peer} has the certificate ${known}, not ${name}`;
  }
}
