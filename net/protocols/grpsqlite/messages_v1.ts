/**
 * Messages of gRPSQLite protocol version 1. A checksum field is zero if there is no checksum, which is always
 * the case in responses.
 */
import type { MessageOf } from "./protobuf.ts";

export const SERVICE_V1 = "/grpc_vfs.Grpsqlite/";

const CLIENT = { context: [1, "string"], leaseId: [2, "string"] } as const;
const FILE = { ...CLIENT, fileName: [3, "string"], database: [4, "string"] } as const;
const NOTHING = {} as const;

export const CALLS_V1 = {
  GetCapabilities: {
    request: { clientToken: [1, "string"], readonly: [2, "bool"] },
    response: {
      context: [1, "string"],
      atomicBatch: [2, "bool"],
      pointInTimeReads: [3, "bool"],
      sectorSize: [4, "int"],
      heartbeatIntervalMillis: [5, "int"],
    },
  },
  AcquireLease: {
    request: { context: [1, "string"], database: [2, "string"] },
    response: { leaseId: [1, "string"] },
  },
  HeartbeatLease: { request: CLIENT, response: NOTHING },
  Close: { request: { ...CLIENT, fileName: [3, "string"] }, response: NOTHING },
  Read: {
    request: {
      ...FILE,
      offset: [5, "int"],
      length: [6, "int"],
      timeMillis: [7, "int"],
      checksum: [8, "uint64"],
    },
    response: { data: [1, "bytes"], timeMillis: [2, "int"] },
  },
  Write: { request: { ...FILE, offset: [5, "int"], data: [6, "bytes"] }, response: NOTHING },
  AtomicWriteBatch: {
    request: { ...FILE, writes: [5, [{ offset: [3, "int"], data: [4, "bytes"], checksum: [5, "uint64"] }]] },
    response: NOTHING,
  },
  GetFileSize: { request: FILE, response: { size: [1, "int"] } },
  Truncate: { request: { ...FILE, size: [5, "int"] }, response: NOTHING },
  Delete: { request: FILE, response: NOTHING },
  Pragma: {
    request: { ...FILE, pragmaName: [5, "string"], pragmaValue: [6, "string"] },
    response: { response: [1, "string"] },
  },
} as const;

export type RequestV1<C extends keyof typeof CALLS_V1> = MessageOf<(typeof CALLS_V1)[C]["request"]>;
export type ResponseV1<C extends keyof typeof CALLS_V1> = MessageOf<(typeof CALLS_V1)[C]["response"]>;
/** Identifies a client's file. */
export type FileV1 = MessageOf<typeof FILE>;
