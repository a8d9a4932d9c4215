/** `node.json`: who this data folder belongs to. JSON, so that an operator can read it. */
import { NodeError } from "../base/errors.ts";
import type { NodeId } from "../base/ids.ts";
import type { Disk, PeerAddress, Random } from "../base/ports.ts";
import { fileCorrupt, UnknownFormatError } from "./corruption.ts";
import { readWholeFile, replaceFile } from "./replace_file.ts";
import { CLUSTER_ID_BYTES } from "./segment_header.ts";

export const NODE_IDENTITY_PATH = "node.json";
/** Of the file: 2 stands for `hasOwnTables`, 3 for `hasNewEntries`. Versions before these refuse to open such a folder. */
const FORMAT_VERSIONS = { plain: 1, systemTables: 2, featureGate: 3 } as const;

export interface NodeIdentity {
  /** 32 hexadecimal digits, drawn when the cluster was founded. Empty while `state` is `joining`. */
  readonly clusterId: string;
  /** Never used again by another node, also after this one is removed. 0 while `state` is `joining`. */
  readonly nodeId: NodeId;
  /**
   * `joining`: belongs to no cluster yet; `member`: takes part; `recovering`: is being made a cluster of its own
   * (`walraft recover`), and belongs to none until that is done.
   */
  readonly state: "joining" | "member" | "recovering";
  /** Members to ask first when the log does not say who they are yet. */
  readonly peers: readonly PeerAddress[];
  /** Where this node was reached when it last ran. */
  readonly raftAddress?: string;
  /** Drawn once per data folder: a node that lost its disk comes back with another one. In the file it is `joinToken`. */
  readonly birthId?: string;
  /** While `state` is `joining`: who founds a cluster with this node. */
  readonly first?: FirstMembership;
  /**
   * Databases of the cluster have tables of walraft's own: modules, jobs and so on. A version without procedures would neither run them
   * nor fire their timers, so it must not start with this folder. Missing: there are none.
   */
  readonly hasOwnTables?: boolean;
  /** The folder has something of a rollback or a branch, which versions without these cannot read. Missing: it has nothing. */
  readonly hasNewEntries?: boolean;
}

/** Who a cluster begins with. A node that has saved this takes part in no other founding. */
export interface FirstMembership {
  readonly clusterId: string;
  /** The data of log entry 1, a JSON text: every founder writes these very bytes. */
  readonly entry: string;
  /** In the order of node ids, from 1. */
  readonly founders: readonly InitialNode[];
}

export interface InitialNode {
  readonly raftAddress: string;
  readonly birthId: string;
}

/** A new cluster id or birth id. */
export function drawId(random: Random): string {
  return toHex(random.bytes(CLUSTER_ID_BYTES));
}

/** The 16 bytes a cluster id stands for, as the log keeps them. */
export function clusterIdBytes(clusterId: string): Uint8Array {
  if (!/^[0-9a-f]{32}$/.test(clusterId)) {
    throw new NodeError(
      "bad_request",
      `Cannot use cluster id "${clusterId}": it must be 32 hexadecimal digits`,
    );
  }
  return Uint8Array.from(
    { length: CLUSTER_ID_BYTES },
    (_, i) => parseInt(clusterId.slice(2 * i, 2 * i + 2), 16),
  );
}

/**
 * The identity of this data folder, undefined when it is new. A rename that was seen but is not durable is made so
 * before the log is written: opening the log synchronises the folder.
 *
 * @throws DamageError, UnknownFormatError
 */
export function readNodeIdentity(disk: Disk): NodeIdentity | undefined {
  if (disk.exists(`${NODE_IDENTITY_PATH}.tmp`)) disk.remove(`${NODE_IDENTITY_PATH}.tmp`);
  const bytes = readWholeFile(disk, NODE_IDENTITY_PATH);
  if (bytes === undefined) return undefined;
  let parsed: unknown;
  try {
    parsed = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch {
    throw fileCorrupt(NODE_IDENTITY_PATH, "it is not JSON");
  }
  return checkIdentity(parsed);
}

/** Durable when it resolves. */
export function writeNodeIdentity(disk: Disk, identity: NodeIdentity): Promise<void> {
  const { birthId: joinToken, first, hasOwnTables, hasNewEntries, ...others } = identity;
  const format = hasNewEntries === true
    ? { formatVersion: FORMAT_VERSIONS.featureGate, hasOwnTables }
    : { formatVersion: hasOwnTables === true ? FORMAT_VERSIONS.systemTables : FORMAT_VERSIONS.plain };
  const text = `${JSON.stringify({ ...format, ...others, joinToken, first }, undefined, 2)}\n`;
  return replaceFile(disk, NODE_IDENTITY_PATH, new TextEncoder().encode(text));
}

function checkIdentity(value: unknown): NodeIdentity {
  const fields = (typeof value === "object" && value !== null ? value : {}) as Record<string, unknown>;
  const { formatVersion, clusterId, nodeId, state, peers, raftAddress, joinToken, first } = fields;
  if (typeof formatVersion === "number" && formatVersion > FORMAT_VERSIONS.featureGate) {
    throw new UnknownFormatError(
      `Cannot read ${NODE_IDENTITY_PATH}: it has version ${formatVersion}; start this node with the newer walraft that wrote it`,
    );
  }
  const hasNewEntries = formatVersion === FORMAT_VERSIONS.featureGate;
  const hasOwnTables = hasNewEntries
    ? fields.hasOwnTables === true
    : formatVersion === FORMAT_VERSIONS.systemTables;
  const isIntact = (hasNewEntries || hasOwnTables || formatVersion === FORMAT_VERSIONS.plain) &&
    typeof clusterId === "string" &&
    typeof nodeId === "number" && Number.isSafeInteger(nodeId) && nodeId >= 0 &&
    (state === "joining" || ((state === "member" || state === "recovering") && nodeId > 0)) &&
    Array.isArray(peers) &&
    peers.every(isPeerAddress) && (joinToken === undefined || typeof joinToken === "string") &&
    (first === undefined || isFirstMembership(first));
  if (!isIntact) throw fileCorrupt(NODE_IDENTITY_PATH, "a field is missing or has a value that cannot be");
  return {
    clusterId,
    nodeId,
    state,
    peers,
    ...(typeof raftAddress === "string" ? { raftAddress } : {}),
    ...(joinToken === undefined ? {} : { birthId: joinToken }),
    ...(first === undefined ? {} : { first }),
    ...(hasOwnTables ? { hasOwnTables } : {}),
    ...(hasNewEntries ? { hasNewEntries } : {}),
  };
}

function isFirstMembership(value: unknown): value is FirstMembership {
  if (typeof value !== "object" || value === null) return false;
  const { clusterId, entry, founders } = value as Record<string, unknown>;
  return typeof clusterId === "string" && typeof entry === "string" && Array.isArray(founders) &&
    founders.every((initialNode) =>
      typeof initialNode?.raftAddress === "string" && typeof initialNode.birthId === "string"
    );
}

function isPeerAddress(value: unknown): value is PeerAddress {
  if (typeof value !== "object" || value === null) return false;
  const { id, raftAddress } = value as Record<string, unknown>;
  return typeof id === "number" && typeof raftAddress === "string";
}

function toHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
