/**
 * The messages of gRPSQLite protocol version 2. This file covers only the calls that clients make when the
 * server supports atomic commits.
 */
import type { MessageOf } from "./protobuf.ts";

export const SERVICE_V2 = "/grpsqlite.v2.Grpsqlite/";

const NOTHING = {} as const;
const LEASE = { session: [1, "string"], lease: [2, "string"], database: [3, "string"] } as const;
/** Identifies a file. In version 2, the only file on the server is the database. */
const FILE = { file: [1, LEASE] } as const;

export const CALLS_V2 = {
  Open: {
    request: { clientToken: [1, "string"], database: [2, "string"], readonly: [3, "bool"] },
    response: {
      session: [1, "string"],
      lease: [2, "string"],
      atomicCommit: [3, "bool"],
      pointInTimeReads: [4, "bool"],
      sectorSize: [5, "int"],
      heartbeatIntervalMillis: [6, "int"],
      leaseTtlMillis: [7, "int"],
    },
  },
  Close: { request: LEASE, response: NOTHING },
  Heartbeat: { request: LEASE, response: NOTHING },
  Read: {
    request: {
      ...FILE,
      offset: [2, "int"],
      length: [3, "int"],
      version: [4, "bytes"],
      checksum: [5, "uint64"],
    },
    response: { data: [1, "bytes"], version: [2, "bytes"], checksumMatched: [3, "bool"] },
  },
  Commit: {
    request: { ...FILE, writes: [2, [{ offset: [1, "int"], data: [2, "bytes"], checksum: [3, "uint64"] }]] },
    response: { version: [1, "bytes"] },
  },
  GetFileSize: {
    request: { ...FILE, version: [2, "bytes"] },
    response: { size: [1, "int"], version: [2, "bytes"] },
  },
  Pragma: { request: { ...FILE, name: [2, "string"], value: [3, "string"] }, response: NOTHING },
} as const;

export type RequestV2<C extends keyof typeof CALLS_V2> = MessageOf<(typeof CALLS_V2)[C]["request"]>;
export type ResponseV2<C extends keyof typeof CALLS_V2> = MessageOf<(typeof CALLS_V2)[C]["response"]>;
export type LeaseV2 = MessageOf<typeof LEASE>;
