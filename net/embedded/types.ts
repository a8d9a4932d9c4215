/** What `walraft/embedded` gives: `main.ts` exports it, and the npm package publishes these types. */
import type { Client } from "../client/client.ts";

/** Options of `walraft serve`, with its defaults where nothing else is said. */
export interface OpenOptions {
  /** Folder of this node's data; no other process may use it. */
  readonly data: string;
  /** `raft` addresses of all members, the same list for each. Without it the first start founds a cluster of one. */
  readonly join?: readonly string[];
  /** HOST:PORT where other members connect. Default 127.0.0.1:7001. */
  readonly raft?: string;
  /** HOST:PORT of the HTTP API, for `walraft status` and other programs. Default: a free port of 127.0.0.1. */
  readonly http?: string;
  /** Where others reach `raft` and `http`, when that differs. */
  readonly advertiseRaft?: string;
  readonly advertiseHttp?: string;
  /** Encrypts what members say; needed when `raft` is not on loopback. At least 32 characters. */
  readonly clusterSecret?: string | undefined;
  /** In place of a secret: folder with a certificate of this member, made by `walraft certs`. */
  readonly raftTls?: string | undefined;
  /** For the HTTP API. This program itself needs none. */
  readonly token?: string | undefined;
  /** Files with the certificate of this node and its key: `http` speaks TLS, as it must when it is not on loopback. */
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  /** `["http"]`: it may speak in clear all the same. */
  readonly insecure?: readonly string[];
  readonly role?: "voter" | "stand_by" | "spare";
  readonly weight?: number;
  readonly failureDomain?: number;
  /** How far back queries can read the past, such as `24h`. */
  readonly retain?: string;
  /** `s3://BUCKET/PREFIX`, or a folder: where the past of the databases is kept. The same for all members. */
  readonly archive?: string | undefined;
  /** Pause between two files of a database that changes, such as `10s`. */
  readonly archiveEvery?: string;
  /** How far back any moment can be restored, such as `30d`. */
  readonly archiveKeep?: string;
  /** Requests a second to the store, for all databases together. */
  readonly archiveRequests?: number;
  /** Largest size of the log, such as `1GiB`. */
  readonly logBytes?: string;
  /** What is written on standard error. Default `warn`. */
  readonly logLevel?: "debug" | "info" | "warn" | "error";
}

/** A member of the cluster in this process, with the calls of a client: they need no socket. */
export interface EmbeddedNode extends Client {
  /** Stops the node; the cluster goes on without it. Wait for your own calls first: those under way may fail. */
  close(): Promise<void>;
}

/**
 * Makes this program a member of a cluster. Resolves when it belongs to one: with `join`, when a majority has started.
 *
 * When it fails, end the process: the data folder stays locked until then.
 * A node that can no longer write to its disk ends the process, since nothing may be acknowledged from then on.
 */
export declare function open(options: OpenOptions): Promise<EmbeddedNode>;
