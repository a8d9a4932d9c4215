/** Defines the options of `walraft serve` and validates their combinations. */
import { resolve } from "node:path";
import {
  formatHostPort,
  type HostPort,
  isLoopback,
  isWildcard,
  parseHostPort,
} from "../../common/host_port.ts";
import type { TlsFiles } from "../../common/tcp/credentials.ts";
import type { ProtocolListener, ServeOptions } from "../../server/serve_options.ts";
import { OptionReader } from "../option_reader.ts";
import type { OptionSpec, OptionValues } from "../option_spec.ts";
import { CONFIG } from "../shared_options.ts";
import { acceptsPeers, NO_PEERS_REASON } from "../../server/peer_access.ts";
import { UsageError } from "../../common/usage_error.ts";
import { memberTraits } from "./member_traits.ts";
import { checkClusterSecret, NODE_TUNING, readNodeTuning } from "./node_options.ts";
import { checkArchive } from "./check_archive.ts";
import { checkListeners, LISTEN, readProtocolAddresses, readServerTls, SERVER_TLS } from "./port_options.ts";

export const SERVE_OPTIONS = [
  { kind: "text", name: "data", value: "DIR", help: "data directory (required)" },
  {
    kind: "text",
    name: "node-name",
    value: "NAME",
    defaultText: "the name on the --raft-tls certificate",
    help: "name of this node in walraft status, walraft member and the console",
  },
  {
    kind: "text",
    name: "http",
    value: "HOST:PORT",
    default: "127.0.0.1:4001",
    help: "listen address for HTTP clients",
  },
  {
    kind: "text",
    name: "raft",
    value: "HOST:PORT",
    default: "127.0.0.1:7001",
    help: "listen address for other nodes",
  },
  {
    kind: "text",
    name: "advertise-http",
    value: "HOST:PORT",
    defaultText: "--http, with the host of --advertise-raft if --http is a wildcard",
    help: "address that clients use to reach --http",
  },
  {
    kind: "text",
    name: "advertise-raft",
    value: "HOST:PORT",
    defaultText: "--raft, or this machine's address in --join",
    help: "address that other nodes use to reach --raft",
  },
  {
    kind: "text",
    name: "raft-tls",
    value: "DIR",
    help: "certificate directory from walraft certs, for TLS between nodes instead of a cluster secret",
  },
  LISTEN,
  {
    kind: "list",
    name: "advertise",
    value: "PROTOCOL=HOST:PORT",
    defaultText: "same as --listen",
    help: "address that clients use to reach a --listen protocol",
  },
  {
    kind: "boolean",
    name: "bootstrap",
    default: false,
    help: "create a new single-node cluster; use only for the first start",
  },
  {
    kind: "list",
    name: "join",
    value: "HOST:PORT",
    help: "Raft address of a cluster member; repeatable; give every node the same list",
  },
  ...memberTraits({
    defaultText: "the role of the node it replaces, otherwise voter",
    help: "role of a new node that joins an existing cluster; initial nodes are always voters",
  }),
  ...SERVER_TLS,
  ...NODE_TUNING,
  {
    kind: "duration",
    name: "shutdown-delay",
    value: "DURATION",
    default: "0",
    min: 0,
    // Load balancers notice an unready node within a few minutes.
    max: 600_000,
    help: "how long to keep serving after SIGTERM while /readyz fails, so that proxies can notice",
  },
  {
    kind: "boolean",
    name: "disconnect-when-isolated",
    default: false,
    help:
      "close client connections after about 10 seconds without a leader, so that they move to another node",
  },
  { kind: "boolean", name: "exit-with-parent", default: false, help: "stop when standard input closes" },
  {
    kind: "integer",
    name: "removed-exit-code",
    value: "CODE",
    default: 1,
    min: 0,
    // Shells reserve the higher codes.
    max: 125,
    help: "exit code if the node was removed from the cluster; 0 prevents a restart on failure",
  },
  CONFIG,
] as const satisfies readonly OptionSpec[];

/**
 * Parses the options of an embedded node, which never starts serving processes. Throws UsageError, with a
 * message that uses the options' flag names.
 * @param given must not include `…-file` options, because this function reads no files
 */
export function serveOptionsOf(given: Readonly<Record<string, unknown>>): ServeOptions {
  const unknown = Object.keys(given).find((name) => !SERVE_OPTIONS.some((spec) => spec.name === name));
  if (unknown !== undefined) throw new UsageError(`Unknown option --${unknown}`);
  const reader = new OptionReader(SERVE_OPTIONS, { flags: { processes: 0, ...given } });
  const options = readServeOptions(reader.valuesOf(SERVE_OPTIONS), reader);
  if (options.fleet !== undefined) {
    throw new UsageError(
      "Cannot use --fleet in an embedded node: in-process calls cannot follow a database to another cluster; " +
        "run walraft serve, and connect with the client",
    );
  }
  if (options.processes === 0) return options;
  throw new UsageError(
    `Cannot use --processes ${options.processes} in an embedded node: remove the option, or run walraft serve`,
  );
}

type Given = OptionValues<typeof SERVE_OPTIONS>;

export function readServeOptions(given: Given, reader: OptionReader): ServeOptions {
  const { role, weight, failureDomain, exitWithParent } = given;
  const tuning = readNodeTuning(reader);
  const dataDirectory = reader.required("data");
  checkClusterSecret(tuning);
  checkArchive(tuning, dataDirectory);
  const certificates = given.raftTls;
  const raftTls = certificates === undefined ? undefined : {
    certificate: `${certificates}/cert.pem`,
    key: `${certificates}/key.pem`,
    authority: `${certificates}/ca.pem`,
  };
  const raftSecret = raftTls?.key ?? tuning.clusterSecrets[0];
  const http = parseHostPort(given.http, reader.origin("http"));
  const tls = withPeerAuthority(readServerTls(reader), raftTls);
  const options: ServeOptions = {
    ...tuning,
    dataDirectory,
    ...readNodeName(given.nodeName, reader.origin("node-name")),
    http,
    raft: parseHostPort(given.raft, reader.origin("raft")),
    advertiseHttp: readAdvertised(given.advertiseHttp, reader.origin("advertise-http")),
    advertiseRaft: readAdvertised(given.advertiseRaft, reader.origin("advertise-raft")),
    raftTls,
    listeners: readListeners(given, reader),
    tls,
    ...readStart(given, reader, raftSecret !== undefined),
    role,
    weight,
    failureDomain,
    exitWithParent,
    shutdownDelayMs: given.shutdownDelayMs,
    disconnectsWhenIsolated: given.disconnectWhenIsolated,
    removedExitCode: given.removedExitCode,
  };
  if (options.role !== undefined && options.join.length === 0) {
    throw new UsageError(
      `Cannot use ${
        reader.origin("role")
      } without --join: it applies only when a node joins; use walraft member to change a role`,
    );
  }
  checkExposed(options, "http", options.token, "--token or --token-file");
  checkExposed(options, "raft", raftSecret, "--cluster-secret, --cluster-secret-file or --raft-tls");
  if (options.join.length > 0 && !acceptsPeers(options)) {
    throw new UsageError(`Cannot use ${reader.origin("join")}: ${NO_PEERS_REASON}`);
  }
  const further = options.listeners.map((each) => [each.protocol, each] as const);
  checkListeners(new Map<string, HostPort>([["http", options.http], ...further]), options);
  return options;
}

/** If one certificate serves clients and peers, both kinds of listener must reject a bad renewal. */
function withPeerAuthority(tls: TlsFiles | undefined, raftTls: TlsFiles | undefined): TlsFiles | undefined {
  if (tls === undefined || raftTls === undefined) return tls;
  const isShared = resolve(tls.certificate) === resolve(raftTls.certificate);
  return isShared ? { ...tls, peerAuthority: raftTls.authority } : tls;
}

function readListeners(given: Given, reader: OptionReader): readonly ProtocolListener[] {
  const listeners = readProtocolAddresses(given.listen, reader.origin("listen"));
  const advertise = readProtocolAddresses(given.advertise, reader.origin("advertise"));
  for (const protocol of advertise.keys()) {
    if (listeners.has(protocol)) continue;
    throw new UsageError(`Cannot use --advertise for ${protocol}: there is no --listen for that protocol`);
  }
  return [...listeners].map(([protocol, address]) => {
    const reported = advertise.get(protocol) ?? address;
    if (reported.port === 0 || isWildcard(reported.host)) {
      throw new UsageError(
        `Cannot advertise ${formatHostPort(reported)} for ${protocol}=${formatHostPort(address)}: ` +
          `clients cannot connect to that address; set a reachable one with --advertise ${protocol}=HOST:PORT`,
      );
    }
    return { protocol, ...address, advertised: formatHostPort(reported) };
  });
}

function readNodeName(nodeName: string | undefined, origin: string): Pick<ServeOptions, "nodeName"> {
  if (nodeName === undefined) return {};
  // A name of only digits would be mistaken for a node ID.
  if (/^(?!\d+$)[A-Za-z0-9][\w.-]{0,63}$/.test(nodeName)) return { nodeName };
  throw new UsageError(
    `Cannot use "${nodeName}" for ${origin}: use up to 64 letters, digits, dots, dashes and underscores, ` +
      "starting with a letter or digit, such as node-1; a number alone is reserved for node IDs",
  );
}

function readAdvertised(text: string | undefined, origin: string): string | undefined {
  if (text === undefined) return undefined;
  const address = parseHostPort(text, origin);
  if (address.port === 0 || isWildcard(address.host)) {
    throw new UsageError(`Cannot use "${text}" for ${origin}: a wildcard address or port 0 is not reachable`);
  }
  return text;
}

/**
 * Decides whether the node bootstraps a cluster or joins one. If a node might have peers, it never bootstraps
 * by default. Otherwise, it would create a second cluster after losing its disk.
 */
function readStart(
  { join, bootstrap: isAnnounced }: Given,
  reader: OptionReader,
  hasSecret: boolean,
): Pick<ServeOptions, "join" | "bootstrap"> {
  for (const address of join) parseHostPort(address, reader.origin("join"));
  if (isAnnounced && join.length > 0) {
    throw new UsageError(
      "Cannot use --bootstrap with --join: a node either creates a cluster on its own or joins other nodes",
    );
  }
  return { join, bootstrap: isAnnounced || (join.length === 0 && !hasSecret) };
}

function checkExposed(
  options: ServeOptions,
  name: "http" | "raft",
  secret: string | undefined,
  flags: string,
): void {
  const { host } = options[name];
  const advertised = name === "http" ? options.advertiseHttp : options.advertiseRaft;
  if (isLoopback(host)) return;
  if (secret === undefined) {
    throw new UsageError(
      `Cannot listen on ${formatHostPort(options[name])} without ${flags}: other machines could connect; ` +
        "set one, or listen on 127.0.0.1",
    );
  }
  if (isWildcard(host) && advertised === undefined && !canDetectAddress(options, name)) {
    throw new UsageError(
      `Cannot listen on ${formatHostPort(options[name])} without --advertise-${name}: ` +
        "other machines need an address they can connect to",
    );
  }
}

/** Whether `advertisedAddresses` can determine this node's reachable address automatically. */
function canDetectAddress({ raft, join }: ServeOptions, name: "http" | "raft"): boolean {
  return name === "raft" ? join.length > 0 : !isLoopback(raft.host);
}
