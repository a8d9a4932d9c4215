/** Node options shared by `serve`, `cluster` and `demo`. */
import { LIMITS } from "../../../core/base/limits.ts";
import type { NodeTuning } from "../../server/serve_options.ts";
import { DAY_MS } from "../options/amount.ts";
import type { OptionReader } from "../options/option_reader.ts";
import { type OptionSpec, optionText } from "../options/option_spec.ts";
import { TOKEN } from "../options/shared_options.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { Insistence } from "./older_directory.ts";

const MIB = 1024 * 1024;

/** Long enough to resist a brute-force search. */
const CLUSTER_SECRET_LENGTH_MIN = 32;

const CLUSTER_SECRET = [
  {
    kind: "text",
    name: "cluster-secret",
    value: "TEXT",
    help: "secret that encrypts what nodes say: at least 32 random characters",
  },
  {
    kind: "text",
    name: "cluster-secret-file",
    value: "FILE",
    help: "file that holds the secret; while it is changed, the new one above the old one",
  },
] as const satisfies readonly OptionSpec[];

/** Options for Raft log size, history retention and caching. */
export const STORAGE = [
  {
    kind: "duration",
    name: "retain",
    value: "DURATION",
    default: "0",
    min: 0,
    max: 3_650 * DAY_MS,
    help: "how far back queries can read the past, such as 24h; 0 keeps only what the node itself needs",
  },
  {
    kind: "size",
    name: "log-bytes",
    value: "SIZE",
    default: "1GiB",
    // A segment is a sixteenth of this size. Segments smaller than the 1 MiB preallocation would be mostly
    // zeros.
    min: 16 * MIB,
    max: MIB * MIB,
    help: "hard limit of the log on disk: beyond it history and slow members are given up",
  },
  {
    kind: "integer",
    name: "checkpoint-bytes",
    value: "BYTES",
    min: MIB,
    max: MIB * MIB,
    defaultText: "chosen by the node",
    help: "log size after which pages are copied into the .db files",
  },
  {
    kind: "duration",
    name: "checkpoint-age",
    value: "DURATION",
    default: "5m",
    min: 1_000,
    max: 30 * DAY_MS,
    help: "age of a change after which its pages are copied into the .db file",
  },
  {
    kind: "size",
    name: "cache-bytes",
    value: "SIZE",
    default: "8MiB",
    min: MIB / 16,
    max: MIB * 1024,
    help: "SQLite's page cache of each open connection",
  },
] as const satisfies readonly OptionSpec[];

/** Options for continuous archiving to external storage. */
const ARCHIVE = [
  {
    kind: "text",
    name: "archive",
    value: "URL",
    help:
      "write every change of the databases there: s3://BUCKET/PREFIX, or a folder; the same on every node",
  },
  {
    kind: "duration",
    name: "archive-every",
    value: "DURATION",
    default: "10s",
    min: 1_000,
    max: DAY_MS,
    help: "pause between two files of a database that changes: what is lost when all machines are",
  },
  {
    kind: "duration",
    name: "archive-keep",
    value: "DURATION",
    default: "30d",
    min: DAY_MS / 24,
    max: 3_650 * DAY_MS,
    help: "how far back any moment can be restored from the archive",
  },
  {
    kind: "integer",
    name: "archive-requests",
    value: "COUNT",
    default: 20,
    min: 1,
    // S3 allows this many writes per second under one prefix.
    max: 3_500,
    help: "requests a second for all databases together, since stores charge for each",
  },
] as const satisfies readonly OptionSpec[];

const TUNING = [
  {
    kind: "text",
    name: "jwt-key-file",
    value: "FILE",
    help:
      "Ed25519 public keys for libSQL's signed tokens; a token without a p or id claim can access every database",
  },
  {
    kind: "list",
    name: "cors-origin",
    value: "ORIGIN",
    help: "let pages of this origin use the HTTP API, such as https://app.example; repeatable",
  },
  {
    kind: "list",
    name: "insecure",
    value: "PROTOCOL",
    help:
      "serve clients in clear too, also beyond this machine, and everybody where there are no tokens: http, or one of --listen",
  },
  {
    kind: "boolean",
    name: "create-databases",
    default: true,
    help: "let the first write create its database",
  },
  {
    kind: "integer",
    name: "election-timeout-ms",
    value: "MS",
    default: 1_000,
    min: 50,
    max: 60_000,
    help: "silence of the leader after which a node stands for election",
  },
  {
    kind: "integer",
    name: "heartbeat-ms",
    value: "MS",
    default: 100,
    min: 5,
    max: 10_000,
    help: "pause between signs of life of the leader",
  },
  {
    kind: "integer",
    name: "lease-ms",
    value: "MS",
    default: 0,
    min: 0,
    max: LIMITS.leaseMsMax,
    help: "leader leases: reads without a round; 0: none; the same on every node",
  },
  {
    kind: "integer",
    name: "readers",
    value: "COUNT",
    min: 1,
    max: 256,
    defaultText: "cores minus 1, from 2 to 16",
    help: "processes for short statements, beside the first one; long statements get more",
  },
  ...STORAGE,
  ...ARCHIVE,
  {
    kind: "text",
    name: "engine",
    value: "NAME",
    choices: ["wa-sqlite", "sqlite-wasm"],
    defaultText: "sqlite-wasm",
    help: "build of SQLite; the nodes of a cluster may differ",
  },
  {
    kind: "integer",
    name: "slow-ms",
    value: "MS",
    default: 1_000,
    min: 0,
    max: 3_600_000,
    help: "statements that take this long are in the node's log, without their values; 0 for none",
  },
  {
    kind: "text",
    name: "log-level",
    value: "LEVEL",
    default: "info",
    choices: ["debug", "info", "warn", "error"],
    help: "least level that is logged",
  },
  {
    kind: "text",
    name: "log-format",
    value: "FORMAT",
    default: "text",
    choices: ["text", "json"],
    help: "form of log lines",
  },
] as const satisfies readonly OptionSpec[];

/** The options that all nodes of a cluster share. */
export const NODE_TUNING = [...TOKEN, ...CLUSTER_SECRET, ...TUNING] as const;

export function readNodeTuning(reader: OptionReader): NodeTuning {
  const tuning = reader.valuesOf(TUNING);
  const { electionTimeoutMs, heartbeatMs, leaseMs, corsOrigin: origins } = tuning;
  if (heartbeatMs * 2 > electionTimeoutMs) {
    throw new UsageError(
      `Cannot use --heartbeat-ms ${heartbeatMs} with --election-timeout-ms ${electionTimeoutMs}: ` +
        "the timeout must be at least twice the heartbeat, or one late heartbeat starts an election",
    );
  }
  if (leaseMs * 2 > electionTimeoutMs) {
    throw new UsageError(
      `Cannot use --lease-ms ${leaseMs} with --election-timeout-ms ${electionTimeoutMs}: ` +
        "a lease may last half of the timeout at most, or handing leadership over takes too long",
    );
  }
  const secrets = { token: reader.secret("token"), clusterSecrets: reader.secrets("cluster-secret") };
  for (const text of origins) {
    if (URL.canParse(text) && new URL(text).origin === text) continue;
    throw new UsageError(
      `Cannot use "${text}" for ${reader.origin("cors-origin")}: it must be an origin as browsers send it, ` +
        "such as https://app.example or http://localhost:5173, without a path",
    );
  }
  return { ...tuning, ...secrets };
}

/** Rejects a short secret. An attacker who records traffic between nodes can try guesses offline without limit. */
export function checkClusterSecret({ clusterSecrets: [first] }: NodeTuning, insistence: Insistence): void {
  // Only the first secret is checked. The others are being rotated out, and may be short ones from version
  // 0.1.
  if (first === undefined || first.length >= CLUSTER_SECRET_LENGTH_MIN) return;
  insistence.refuse(
    `Cannot use a cluster secret of ${first.length} characters: it could be guessed; use at least ` +
      `${CLUSTER_SECRET_LENGTH_MIN} random ones, such as "openssl rand -hex 32" prints. To change the secret of a ` +
      "cluster, put the new one on a line above the old one in the file of --cluster-secret-file, restart one node " +
      "after the other, remove the old one, and restart them again",
  );
}

/**
 * Returns the explicitly set options as flags for a cluster's nodes. Secrets are excluded, because flags are
 * visible in process lists.
 */
export function tuningFlags(reader: OptionReader): string[] {
  const forwarded: readonly OptionSpec[] = TUNING;
  return reader.given.filter(({ spec }) => forwarded.includes(spec)).map((option) =>
    `--${option.spec.name}=${optionText(option)}`
  );
}
