/** The options that start a node. The CLI and `walraft/embedded` validate them; `walraft serve --help` describes each one. */
import type { Milliseconds } from "../../core/base/ids.ts";
import type { HostPort } from "../common/host_port.ts";
import type { TlsFiles } from "../common/tcp/credentials.ts";

/** Options that all nodes of a cluster share. */
export interface NodeTuning {
  readonly token: string | undefined;
  /** The current secret, followed by those that are still accepted. */
  readonly clusterSecrets: readonly string[];
  readonly jwtKeyFile: string | undefined;
  readonly corsOrigin: readonly string[];
  readonly insecure: readonly string[];
  readonly createDatabases: boolean;
  readonly electionTimeoutMs: Milliseconds;
  readonly heartbeatMs: Milliseconds;
  readonly leaseMs: Milliseconds;
  readonly readers: number | undefined;
  readonly retainMs: Milliseconds;
  readonly logBytes: number;
  readonly checkpointBytes: number | undefined;
  readonly checkpointAgeMs: Milliseconds;
  readonly cacheBytes: number;
  readonly archive: string | undefined;
  readonly archiveEveryMs: Milliseconds;
  readonly archiveKeepMs: Milliseconds;
  readonly archiveRequests: number;
  readonly engine: "wa-sqlite" | "sqlite-wasm" | undefined;
  readonly slowMs: Milliseconds;
  readonly logLevel: "debug" | "info" | "warn" | "error";
  readonly logFormat: "text" | "json";
}

/** An undefined trait keeps its current value. */
export interface MemberTraits {
  readonly role: "voter" | "stand_by" | "spare" | undefined;
  readonly weight: number | undefined;
  readonly failureDomain: number | undefined;
}

/** What a node logs once at each start about its options. */
export interface StartWarning {
  readonly event: "option_renamed" | "old_folder_accepted";
  readonly facts: Readonly<Record<string, string>>;
}

/** A protocol for clients beside HTTP. `net/server/start_node.ts` knows which there are. */
export interface ProtocolListener extends HostPort {
  readonly protocol: string;
  /** HOST:PORT that clients are told. */
  readonly advertised: string;
}

export interface ServeOptions extends NodeTuning, MemberTraits {
  readonly dataDirectory: string;
  readonly http: HostPort;
  readonly raft: HostPort;
  /** HOST:PORT others use; undefined: the address the node listens on. */
  readonly advertiseHttp: string | undefined;
  readonly advertiseRaft: string | undefined;
  /** Undefined: members share a secret, or speak in clear. */
  readonly raftTls: TlsFiles | undefined;
  readonly listeners: readonly ProtocolListener[];
  /** Undefined: clients speak in clear. */
  readonly tls: TlsFiles | undefined;
  /** Peer addresses of the members of the cluster, this node perhaps among them. */
  readonly join: readonly string[];
  /** An empty data folder becomes a cluster of this node alone. */
  readonly bootstrap: boolean;
  /** Accept members whose version does not seal its connections, although there is a secret. */
  readonly allowOldMembers: boolean;
  /** Stop when standard input ends. */
  readonly exitWithParent: boolean;
  /** Version 0.1 made the data folder, which goes on as before. */
  readonly isOlderDirectory: boolean;
  readonly warnings: readonly StartWarning[];
}

/** Its presence says so, once another version has started there. */
export const OLDER_DIRECTORY_MARK = "options-as-in-0.1";
export const OLDER_DIRECTORY_TEXT =
  `Version 0.1 of walraft made this data folder. So the node goes on with options that later versions refuse, and
logs old_folder_accepted at each start. When that is mended, delete this file: the node then insists on safe options.
`;
