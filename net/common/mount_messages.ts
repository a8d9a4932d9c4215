/**
 * The protocol between `walraft mount` and a node. Each call is an HTTP POST. A request or a successful response
 * has a little-endian 32-bit length, that many bytes of JSON, and then any pages. Errors have the API's usual body.
 */
import { NodeError } from "../../core/base/errors.ts";
import { LIMITS } from "../../core/base/limits.ts";

/** The method's name follows this prefix, which includes the protocol version. */
export const MOUNT_PATH = "/mount/1/";
export const MOUNT_TYPE = "application/vnd.walraft.mount";
/** The JSON is largest for a part with 2,048 small pages, whose owner has the maximum number of databases. */
export const MESSAGE_BYTES_MAX = LIMITS.mountPartBytesMax + 64 * 1024;
/** In a response, the node's cluster ID. In a request, the cluster ID that the node must have. */
export const CLUSTER_HEADER = "walraft-cluster";
/** In a response, whether the node is the leader: `1` or `0`. */
export const LEADS_HEADER = "walraft-leads";

export type MountMethod =
  | "nodes"
  | "renew"
  | "release"
  | "fence"
  | "read"
  | "commit"
  | "access"
  | "acquire-directory"
  | "record";

export interface MountMessage {
  readonly fields: Readonly<Record<string, unknown>>;
  readonly pages: Uint8Array;
}

const LENGTH_BYTES = 4;
const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();

/** Returns the message in parts, so that the pages are not copied. */
export function encodeMessage(fields: object, pages?: Uint8Array): Uint8Array[] {
  const head = ENCODER.encode(" ".repeat(LENGTH_BYTES) + JSON.stringify(fields));
  new DataView(head.buffer, head.byteOffset).setUint32(0, head.length - LENGTH_BYTES, true);
  return pages === undefined ? [head] : [head, pages];
}

/** @throws NodeError `bad_request` */
export function decodeMessage(bytes: Uint8Array): MountMessage {
  try {
    const end = LENGTH_BYTES + new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(0, true);
    const fields = JSON.parse(DECODER.decode(bytes.subarray(LENGTH_BYTES, end)));
    if (end <= bytes.length && typeof fields === "object" && fields !== null) {
      return { fields, pages: bytes.subarray(end) };
    }
  } catch {
    // The error below covers every malformed message.
  }
  throw new NodeError(
    "bad_request",
    "Cannot read the mount message: it must start with a length and a JSON object",
  );
}
