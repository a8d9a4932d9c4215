/** The public API of `walraft/embedded`. `main.ts` exports it, and the npm package publishes these types. */
import type { Client } from "../client/client.ts";

/** The options of `walraft serve`. Defaults are the same unless noted. */
export interface OpenOptions {
  /** This node's data directory. No other process may use it. */
  readonly data: string;
  /**
   * The `raft` addresses of all nodes. Use the same list on every node. If omitted, the node bootstraps a
   * single-node cluster when it first starts.
   */
  readonly join?: readonly string[];
  /** The HOST:PORT that other nodes connect to. Default: 127.0.0.1:7001. */
  readonly raft?: string;
  /** The HOST:PORT of the HTTP API, for `walraft status` and other programs. Default: a free port on 127.0.0.1. */
  readonly http?: string;
  /** The externally reachable addresses, if they differ from `raft` and `http`. */
  readonly advertiseRaft?: string;
  readonly advertiseHttp?: string;
  /**
   * The shared secret that encrypts traffic between nodes. It must have at least 32 characters. Required if
   * `raft` is not a loopback address, or if the node has a `token` and other nodes.
   */
  readonly clusterSecret?: string | undefined;
  /** A directory with this node's certificate from `walraft certs`, as an alternative to `clusterSecret`. */
  readonly raftTls?: string | undefined;
  /**
   * The admin token for the HTTP API. In-process calls do not need it. A node that has `clusterSecret` or `raftTls`,
   * but neither `http` nor `token`, admits only tokens from `createToken()`.
   */
  readonly token?: string | undefined;
  /** The certificate and key files that enable TLS on `http`. Required if `http` is not on loopback. */
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  /** Pass `["http"]` to allow unencrypted HTTP on an address other than loopback. */
  readonly insecure?: readonly string[];
  readonly role?: "voter" | "stand_by" | "spare";
  readonly weight?: number;
  readonly failureDomain?: number;
  /** The retention window for historical queries, such as `24h`. */
  readonly retain?: string;
  /** The archive location: `s3://BUCKET/PREFIX` or a directory. It must be the same on all nodes. */
  readonly archive?: string | undefined;
  /** How often a database is uploaded to the archive while it is being modified, such as `10s`. */
  readonly archiveEvery?: string;
  /** How far back point-in-time recovery can go, such as `30d`. */
  readonly archiveKeep?: string;
  /** The maximum number of requests per second to the archive store, across all databases. */
  readonly archiveRequests?: number;
  /** Whether to use the EC2 instance role if no other AWS credentials are configured. Default: false. */
  readonly archiveInstanceRole?: boolean;
  /** A file of base64 keys that encrypt the archive with SSE-C. */
  readonly archiveKeyFile?: string;
  /** The KMS key that encrypts the archive with SSE-KMS. */
  readonly archiveKmsKey?: string;
  /** The maximum size of the Raft log, such as `1GiB`. */
  readonly logBytes?: string;
  /** The memory budget of the node and its executors, such as `512MiB`. It excludes your program's own data. */
  readonly memory?: string;
  /** The minimum level of server log lines written to standard error. Default: `warn`. */
  readonly logLevel?: "debug" | "info" | "warn" | "error";
}

/** An in-process cluster node. It has the methods of a client, but calls do not go through a socket. */
export interface EmbeddedNode extends Client {
  /**
   * Stops this node; the rest of the cluster keeps running. Running calls and open transactions get five
   * seconds to finish, and new calls fail.
   */
  close(): Promise<void>;
}

/**
 * Starts a cluster node inside this program. Resolves when the node belongs to a cluster. If `join` is set, a
 * majority of the nodes must start before the promise can resolve.
 *
 * If the promise rejects, exit the process. The data directory stays locked until the process exits. If a
 * running node cannot write to its disk, the node terminates the process so that no more writes are
 * acknowledged.
 */
export declare function open(options: OpenOptions): Promise<EmbeddedNode>;
