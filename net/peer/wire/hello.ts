/** The handshake frames: hello, challenge, proof, accept and refuse. `handshake.ts` defines their order. */
import type { VersionRange } from "../../../core/base/versions.ts";
import { ControlReader, encodeControl } from "./control.ts";
import { type EncodedFrame, encodeFrame, type Frame, FrameKind } from "./frame.ts";
import { PROTOCOL_MAGIC } from "./version.ts";
import { WireError } from "./wire_error.ts";

/**
 * `raft` and `urgent` carry one-way messages, `call` carries requests and responses, and `join` carries calls
 * from non-members.
 */
const CHANNELS = ["raft", "urgent", "call", "join"] as const;
export type Channel = (typeof CHANNELS)[number];

/** Whether the channel carries Raft messages instead of calls. */
export function carriesMessages(channel: Channel): boolean {
  return channel === "raft" || channel === "urgent";
}

const NONCE_BYTES = 32;
/** The size of an HMAC-SHA256. */
export const PROOF_BYTES = 32;
const CLUSTER_ID_LENGTH_MAX = 64;
/** A host name has at most 253 characters. */
const RAFT_ADDRESS_LENGTH_MAX = 300;
const REJECTION_TEXT_LENGTH_MAX = 512;
/**
 * The maximum size of a handshake frame, which limits the memory that an unauthenticated peer can use. The
 * limit leaves space for an error message of 512 characters at four bytes each.
 */
export const HELLO_FRAME_BYTES_MAX = 4 * 1024;

export interface Hello {
  readonly versions: VersionRange;
  /** Empty on the `join` channel. */
  readonly clusterId: string;
  /** 0 on the `join` channel. */
  readonly nodeId: number;
  /** The node that the dialer intends to reach, or 0 on the `join` channel. */
  readonly targetId: number;
  readonly channel: Channel;
  readonly hasSecret: boolean;
  readonly nonce: Uint8Array;
  /** The dialer's advertised address. Absent on the `join` channel. */
  readonly raftAddress?: string;
}

export interface Challenge {
  readonly version: number;
  readonly hasSecret: boolean;
  readonly nonce: Uint8Array;
}

/** The dialer's proof, which is empty if there is no secret. */
interface Proof {
  readonly proof: Uint8Array;
}

interface Accept {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly proof: Uint8Array;
}

const REJECTION_CODES = {
  version: "The two nodes have no protocol version in common.",
  secret: "Only one side has a cluster secret, the secrets differ, or a certificate was rejected.",
  cluster: "The two nodes belong to different clusters.",
  target: "The address belongs to a different member.",
  protocol: "The handshake is malformed or out of order.",
} as const;
export type RejectionCode = keyof typeof REJECTION_CODES;

export interface Rejection {
  readonly code: RejectionCode;
  readonly text: string;
}

export function encodeHello(hello: Hello): EncodedFrame {
  const { versions, clusterId, nodeId, targetId, channel, hasSecret, nonce, raftAddress } = hello;
  return encodeFrame(
    FrameKind.hello,
    encodeControl([
      PROTOCOL_MAGIC,
      versions.min,
      versions.max,
      clusterId,
      nodeId,
      targetId,
      channel,
      hasSecret,
      nonce,
      ...(raftAddress === undefined ? [] : [raftAddress]),
    ]),
  );
}

/**
 * Ignores unknown trailing fields, so that a newer dialer can add fields and still negotiate a version.
 *
 * @throws WireError
 */
export function decodeHello(frame: Frame): Hello {
  const reader = open(frame, FrameKind.hello, "hello");
  const magic = reader.text("magic", PROTOCOL_MAGIC.length);
  if (magic !== PROTOCOL_MAGIC) throw new WireError(`Cannot read hello: its magic is not ${PROTOCOL_MAGIC}`);
  return {
    versions: { min: reader.unsigned("oldest version"), max: reader.unsigned("newest version") },
    clusterId: reader.text("cluster id", CLUSTER_ID_LENGTH_MAX),
    nodeId: reader.unsigned("node id"),
    targetId: reader.unsigned("target id"),
    channel: toChannel(reader.text("channel", 16)),
    hasSecret: reader.boolean("has secret"),
    nonce: exactBytes(reader, "nonce", NONCE_BYTES),
    ...(reader.remaining === 0 ? {} : { raftAddress: reader.text("raft address", RAFT_ADDRESS_LENGTH_MAX) }),
  };
}

export function encodeChallenge(challenge: Challenge): EncodedFrame {
  const { version, hasSecret, nonce } = challenge;
  return encodeFrame(FrameKind.challenge, encodeControl([version, hasSecret, nonce]));
}

/** @throws WireError */
export function decodeChallenge(frame: Frame): Challenge {
  const reader = open(frame, FrameKind.challenge, "challenge");
  const challenge = {
    version: reader.unsigned("version"),
    hasSecret: reader.boolean("has secret"),
    nonce: exactBytes(reader, "nonce", NONCE_BYTES),
  };
  reader.end();
  return challenge;
}

export function encodeProof(proof: Proof): EncodedFrame {
  return encodeFrame(FrameKind.proof, encodeControl([proof.proof]));
}

/** @throws WireError */
export function decodeProof(frame: Frame): Proof {
  const reader = open(frame, FrameKind.proof, "proof");
  const proof = reader.bytes("proof", PROOF_BYTES);
  reader.end();
  return { proof };
}

export function encodeAccept(accept: Accept): EncodedFrame {
  return encodeFrame(FrameKind.accept, encodeControl([accept.clusterId, accept.nodeId, accept.proof]));
}

/** @throws WireError */
export function decodeAccept(frame: Frame): Accept {
  const reader = open(frame, FrameKind.accept, "accept");
  const accept = {
    clusterId: reader.text("cluster id", CLUSTER_ID_LENGTH_MAX),
    nodeId: reader.unsigned("node id"),
    proof: reader.bytes("proof", PROOF_BYTES),
  };
  reader.end();
  return accept;
}

export function encodeRejection(rejection: Rejection): EncodedFrame {
  const text = rejection.text.slice(0, REJECTION_TEXT_LENGTH_MAX);
  return encodeFrame(FrameKind.refuse, encodeControl([rejection.code, text]));
}

/** @throws WireError */
export function decodeRejection(frame: Frame): Rejection {
  const reader = open(frame, FrameKind.refuse, "refusal");
  const code = reader.text("code", 32);
  const text = reader.text("text", REJECTION_TEXT_LENGTH_MAX);
  return isRejectionCode(code) ? { code, text } : { code: "protocol", text: `${code}: ${text}` };
}

function open(frame: Frame, kind: FrameKind, what: string): ControlReader {
  if (frame.kind !== kind) throw new WireError(`Cannot read ${what}: the frame kind is ${frame.kind}`);
  if (frame.body.byteLength !== 0) throw new WireError(`Cannot read ${what}: it has a body`);
  return new ControlReader(frame.control, what);
}

function exactBytes(reader: ControlReader, field: string, length: number): Uint8Array {
  const bytes = reader.bytes(field, length);
  if (bytes.byteLength !== length) {
    throw new WireError(`Cannot read ${field}: it has ${bytes.byteLength} bytes, not ${length}`);
  }
  return bytes;
}

function toChannel(name: string): Channel {
  const channel = CHANNELS.find((known) => known === name);
  if (channel === undefined) throw new WireError(`Cannot read hello: unknown channel ${name}`);
  return channel;
}

function isRejectionCode(code: string): code is RejectionCode {
  return Object.hasOwn(REJECTION_CODES, code);
}
