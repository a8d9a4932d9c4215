/**
 * Decides the next step for an empty node that is bootstrapping or joining a cluster, based on the other
 * nodes' reports. This module is pure: `first_start.ts` does the calls, the waiting and the disk writes.
 */
import type { NodeId } from "../../base/ids.ts";
import type { PeerAddress } from "../../base/ports.ts";
import type { FirstMembership, InitialNode } from "../../log/node_identity.ts";
import { addressesOf, EMPTY_MEMBERSHIP, encodeMembership, traitsOf } from "../../raft/membership.ts";
import type { NewMember } from "../../service/cluster.ts";

/** A node that does not belong to a cluster yet. */
export interface NewNode extends NewMember {
  /** A random id generated once per data directory. A node that loses its disk comes back with a different one. */
  readonly birthId: string;
}

/** The sender of a `who` call. */
export interface Asker extends InitialNode {
  /** The id of the cluster that the sender is bootstrapping, set once it has saved the initial membership. */
  readonly founds?: string | undefined;
}

/** A node's response to a `who` call. */
export type SelfReport =
  | { readonly kind: "empty"; readonly self: NewNode; readonly join: readonly string[] }
  /** The node has saved the initial membership. The other nodes may already have started running as a cluster. */
  | { readonly kind: "founding"; readonly self: NewNode; readonly first: FirstMembership }
  | MemberReport;

/** The report of a cluster member. */
export interface MemberReport {
  readonly kind: "member";
  readonly clusterId: string;
  /** The remaining fields are omitted until the node has opened its files. */
  readonly nodeId?: NodeId;
  /** The peers that the node is connected to, with their addresses. */
  readonly reached?: readonly PeerAddress[];
  /** The version of its data directory. */
  readonly formatVersion?: number;
  readonly beganWithFirstRelease?: boolean;
}

/** The report of a node that does not belong to a cluster yet. */
export type Undecided = Exclude<SelfReport, { readonly kind: "member" }>;

/**
 * The reports by address, in address order, including this node's. The value is undefined if there was no
 * valid response.
 */
export type Reports = ReadonlyMap<string, SelfReport | undefined>;

/**
 * Whether a report is outdated because its sender has since lost its disk. The sign of a lost disk is a later
 * call from the same address with a different birth id. Trusting an outdated report could start a bootstrap
 * that no other node takes part in.
 * @param askers the nodes that have called since this node sent its `who` request
 */
export function isOutdated(report: SelfReport, askers: readonly Asker[]): boolean {
  if (report.kind === "member") return false;
  const { raftAddress, birthId } = report.self;
  return askers.some((asker) => asker.raftAddress === raftAddress && asker.birthId !== birthId);
}

export type FirstStep =
  /** Poll again later. */
  | { readonly kind: "wait"; readonly reason: string }
  /** Ask the members at these addresses to add this node. */
  | { readonly kind: "join"; readonly addresses: readonly string[] }
  /** Save the initial membership, or discard the saved one if `first` is undefined. */
  | { readonly kind: "save"; readonly first: FirstMembership | undefined }
  /** Start as a member of the cluster with this initial membership. */
  | { readonly kind: "begin"; readonly first: FirstMembership };

/**
 * @param savers the birth ids of nodes that called this node after saving the same initial membership
 * @param drawClusterId generates a random cluster id
 */
export function nextStep(
  own: Undecided,
  reports: Reports,
  savers: ReadonlySet<string>,
  drawClusterId: () => string,
): FirstStep {
  const { birthId } = own.self;
  if (own.kind === "founding") return bootstrapStep(own.first, birthId, reports, savers);
  const members = [...reports].filter(([, report]) => report?.kind === "member").map(([address]) => address);
  if (members.length > 0) return { kind: "join", addresses: members };
  const saved = [...reports.values()].flatMap((report) => report?.kind === "founding" ? [report.first] : []);
  const first = saved.find(({ founders }) => founders.some((initialNode) => initialNode.birthId === birthId));
  if (first !== undefined) return { kind: "save", first };
  if (saved[0] !== undefined) {
    return wait(
      `${addresses(saved[0].founders)} are bootstrapping a cluster, which this node will then join`,
    );
  }
  return stepOfEmpty(own.join, own.self, reports, drawClusterId);
}

/**
 * Handles the case in which no node belongs to a cluster yet. Only the node at the first address chooses the
 * initial membership, so that nodes cannot make conflicting choices.
 */
function stepOfEmpty(
  join: readonly string[],
  { birthId, raftAddress }: NewNode,
  reports: Reports,
  drawClusterId: () => string,
): FirstStep {
  const unresponsive = [...reports].filter(([, report]) => report === undefined).map(([address]) => address);
  if (unresponsive.length > 0) {
    const isListed = [...reports.values()].some((report) =>
      report?.kind === "empty" && report.self.birthId === birthId
    );
    const hint = isListed ? "" : `; this node's own address, ${raftAddress}, is not in the list`;
    return wait(`no response from ${unresponsive.join(", ")}${hint}`);
  }
  const nodes: NewNode[] = [];
  for (const [address, report] of reports) {
    if (report?.kind !== "empty") continue;
    const { self } = report;
    const [theirs, ours] = [report.join, join].map((list) => `--join ${list.join(" ")}`);
    if (theirs !== ours) {
      return wait(
        `${address} was started with ${theirs} and this node with ${ours}; use the same list on every node`,
      );
    }
    if (self.role !== undefined && self.role !== "voter") {
      return wait(
        `${address} was started with --role ${self.role}, but the initial nodes must be voters; omit --role`,
      );
    }
    if (nodes.some(({ raftAddress }) => raftAddress === self.raftAddress)) {
      return wait(`two --join addresses lead to ${self.raftAddress}; list each node once`);
    }
    const { certificateName: name } = self;
    if (name !== undefined && nodes.some(({ certificateName }) => certificateName === name)) {
      return wait(`two nodes have a certificate named ${name}; create a separate certificate for each node`);
    }
    nodes.push(self);
  }
  if (nodes[0]?.birthId !== birthId) {
    return wait(`${[...reports.keys()][0]} has not bootstrapped the cluster yet`);
  }
  return { kind: "save", first: firstMembership(drawClusterId(), nodes) };
}

/**
 * Decides the next step after this node has saved the initial membership. The cluster starts when every
 * initial node is known to have saved that membership. From then on, the same addresses cannot bootstrap a
 * second cluster unless every initial node loses its disk. Before a node starts, it notifies all the other
 * nodes that it has saved the membership, so they can proceed even if it fails.
 */
function bootstrapStep(
  first: FirstMembership,
  birthId: string,
  reports: Reports,
  savers: ReadonlySet<string>,
): FirstStep {
  const { clusterId, founders } = first;
  const others = founders.filter((initialNode) => initialNode.birthId !== birthId)
    .map((initialNode) => ({ ...initialNode, report: reports.get(initialNode.raftAddress) }));
  if (others.some(({ report }) => report?.kind === "member" && report.clusterId === clusterId)) {
    return { kind: "begin", first };
  }
  const unresponsive = others.filter(({ report }) => report === undefined);
  const unknown = unresponsive.filter((initialNode) => !savers.has(initialNode.birthId));
  if (unknown.length > 0) return wait(`no response from ${addresses(unknown)}`);
  // A node that responds with a different birth id has lost its disk. It joins after the cluster has started.
  const present = others.filter(({ birthId, report }) =>
    report !== undefined && report.kind !== "member" && report.self.birthId === birthId
  );
  const behind = present.filter(({ report }) => report?.kind === "empty");
  if (behind.length > 0) return wait(`the initial membership has not been saved yet by ${addresses(behind)}`);
  const agree = present.filter(({ report }) =>
    report?.kind === "founding" && report.first.clusterId === clusterId
  );
  if (agree.length === present.length && 2 * (agree.length + 1) > founders.length) {
    return { kind: "begin", first };
  }
  if (unresponsive.length > 0) return wait(`no response from ${addresses(unresponsive)}`);
  // The only other initial node has lost its disk. It cannot have run the cluster without this node, so it is
  // safe to start over.
  if (founders.length === 2 && present.length === 0) return { kind: "save", first: undefined };
  return wait(
    `most of the initial nodes of cluster ${clusterId} have lost their disks; ` +
      "this node holds no data yet, so restart it with an empty data directory",
  );
}

/** Builds an initial membership in which every node is a voter. */
function firstMembership(clusterId: string, nodes: readonly NewNode[]): FirstMembership {
  const members = nodes.map((node, at) => ({ id: at + 1, ...addressesOf(node), ...traitsOf(node) }));
  const membership = {
    ...EMPTY_MEMBERSHIP,
    voters: members.map(({ id }) => id),
    members,
    nextNodeId: members.length + 1,
  };
  return {
    clusterId,
    entry: new TextDecoder().decode(encodeMembership(membership, EMPTY_MEMBERSHIP)),
    founders: nodes.map(({ raftAddress, birthId }) => ({ raftAddress, birthId })),
  };
}

function wait(reason: string): FirstStep {
  return { kind: "wait", reason };
}

function addresses(founders: readonly InitialNode[]): string {
  return founders.map(({ raftAddress }) => raftAddress).join(", ");
}
