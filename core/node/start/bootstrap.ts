/**
 * How empty nodes found a cluster together, or find the one they belong to: the next step of one of them, from what the
 * others say of themselves. Pure; `first_start.ts` asks, waits and writes. README.md, "A first start", has the reasoning.
 */
import type { NodeId } from "../../base/ids.ts";
import type { PeerAddress } from "../../base/ports.ts";
import type { FirstMembership, InitialNode } from "../../log/node_identity.ts";
import { addressesOf, EMPTY_MEMBERSHIP, encodeMembership, traitsOf } from "../../raft/membership.ts";
import type { NewMember } from "../../service/cluster.ts";

/** A node that belongs to no cluster yet. */
export interface NewNode extends NewMember {
  /** Drawn once per data folder: a node that lost its disk comes back with another one. */
  readonly birthId: string;
}

/** A node that asks another one what it is. */
export interface Asker extends InitialNode {
  /** The cluster it is about to found: it has saved the first membership. */
  readonly founds?: string | undefined;
}

/** A node's answer about itself to one that belongs to no cluster yet. */
export type SelfReport =
  | { readonly kind: "empty"; readonly self: NewNode; readonly join: readonly string[] }
  /** The first membership is durable here; elsewhere the cluster may have begun. */
  | { readonly kind: "founding"; readonly self: NewNode; readonly first: FirstMembership }
  | MemberReport;

/** Members of version 0.1 do not name their cluster, and those of 0.2 not themselves. */
export interface MemberReport {
  readonly kind: "member";
  readonly clusterId?: string;
  readonly nodeId?: NodeId;
  /** The members that it is connected to, and where. */
  readonly reached?: readonly PeerAddress[];
  readonly beganWithFirstRelease?: boolean;
}

/** The answer of a node that belongs to no cluster yet. */
export type Undecided = Exclude<SelfReport, { readonly kind: "member" }>;

/** Answers by the address that was asked, in the order of addresses, with this node. Undefined: no answer that counts. */
export type Reports = ReadonlyMap<string, SelfReport | undefined>;

/**
 * Whether an answer is out of date: the node that gave it has since asked with another birth id, so its disk was lost. Without
 * this, what it said before may lead to a founding that nobody else takes part in.
 *
 * @param askers who has asked this node since it sent its own question
 */
export function isOutdated(report: SelfReport, askers: readonly Asker[]): boolean {
  if (report.kind === "member") return false;
  const { raftAddress, birthId } = report.self;
  return askers.some((asker) => asker.raftAddress === raftAddress && asker.birthId !== birthId);
}

export type FirstStep =
  /** Ask again later. */
  | { readonly kind: "wait"; readonly reason: string }
  /** Ask the members at these addresses for a place. */
  | { readonly kind: "join"; readonly addresses: readonly string[] }
  /** Make it durable; undefined: forget the one that was. */
  | { readonly kind: "save"; readonly first: FirstMembership | undefined }
  /** Take part in the cluster that begins so. */
  | { readonly kind: "begin"; readonly first: FirstMembership };

/**
 * @param savers birth ids of those who have asked this node when they had saved the same first membership
 * @param drawClusterId a new random id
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
    return wait(`${addresses(saved[0].founders)} found a cluster, which this node joins afterwards`);
  }
  return stepOfEmpty(own.join, own.self, reports, drawClusterId);
}

/** Nobody belongs to a cluster yet. Only the node at the first address decides who founds one, so that there is one decision. */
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
    const hint = isListed ? "" : `; none of them is this node, which the others find at ${raftAddress}`;
    return wait(`no answer from ${unresponsive.join(", ")}${hint}`);
  }
  const nodes: NewNode[] = [];
  for (const [address, report] of reports) {
    if (report?.kind !== "empty") continue;
    const { self } = report;
    const [theirs, ours] = [report.join, join].map((list) => `--join ${list.join(" ")}`);
    if (theirs !== ours) {
      return wait(`${address} was started with ${theirs} and this node with ${ours}; give all the same list`);
    }
    if (self.role !== undefined && self.role !== "voter") {
      return wait(
        `${address} was started with --role ${self.role}, but the first members vote; leave it out`,
      );
    }
    if (nodes.some(({ raftAddress }) => raftAddress === self.raftAddress)) {
      return wait(`${self.raftAddress} is announced at two addresses of --join; name each node once`);
    }
    const { certificateName: name } = self;
    if (name !== undefined && nodes.some(({ certificateName }) => certificateName === name)) {
      return wait(`two nodes have a certificate of the name ${name}; make one for each`);
    }
    nodes.push(self);
  }
  if (nodes[0]?.birthId !== birthId) return wait(`${[...reports.keys()][0]} is to found the cluster`);
  return { kind: "save", first: firstMembership(drawClusterId(), nodes) };
}

/**
 * The cluster begins once it is known of every founder that it has saved who they are: from then on no second cluster can be
 * founded at these addresses while one of those disks is left. Who begins has told all others that it has saved it, so they
 * can follow without it.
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
  if (unknown.length > 0) return wait(`no answer from ${addresses(unknown)}`);
  // Who answers with another birth id has lost its disk, and joins the cluster when it has begun.
  const present = others.filter(({ birthId, report }) =>
    report !== undefined && report.kind !== "member" && report.self.birthId === birthId
  );
  const behind = present.filter(({ report }) => report?.kind === "empty");
  if (behind.length > 0) return wait(`${addresses(behind)} has to save who founds the cluster`);
  const agree = present.filter(({ report }) =>
    report?.kind === "founding" && report.first.clusterId === clusterId
  );
  if (agree.length === present.length && 2 * (agree.length + 1) > founders.length) {
    return { kind: "begin", first };
  }
  if (unresponsive.length > 0) return wait(`no answer from ${addresses(unresponsive)}`);
  // The other one of two could not begin without this node.
  if (founders.length === 2 && present.length === 0) return { kind: "save", first: undefined };
  return wait(
    `most of the nodes that were to found cluster ${clusterId} with this one have lost their disks; ` +
      "nothing is stored here yet: start this node with an empty data folder",
  );
}

/** All of them vote. */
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
