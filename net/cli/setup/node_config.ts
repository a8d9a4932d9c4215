/** Derives one node's configuration from its host. */
import { isIP } from "node:net";
import {
  formatHostPort,
  type HostPort,
  isLoopback,
  isWildcard,
  parseHostPort,
} from "../../common/host_port.ts";
import { UsageError } from "../../common/usage_error.ts";
import { LISTEN, readProtocolAddresses } from "../../options/node/port_options.ts";
import { readOptionValue } from "../../options/option_spec.ts";
import { type Config, LOCAL_DATA } from "./node_directory.ts";

export const DEFAULT_CONFIG: Readonly<Config> = {
  data: LOCAL_DATA,
  http: "0.0.0.0:4001",
  raft: "0.0.0.0:7001",
  "token-file": "token",
  "raft-tls": ".",
  "tls-cert": "cert.pem",
  "tls-key": "key.pem",
  "tls-ca": "ca.pem",
};

/** The options that describe one node, and that a new node therefore does not inherit. */
const OWN_OPTIONS: readonly string[] = ["node-name", "role", "weight", "failure-domain"];

/** Returns the options that a new node takes from the node at `host`. */
export function inheritedConfig(config: Config, host: string): Config {
  const inherited = Object.fromEntries(
    Object.entries(config).filter(([name]) => !OWN_OPTIONS.includes(name)),
  );
  const general = (address: HostPort): string =>
    formatHostPort(address.host === host ? { ...address, host: "0.0.0.0" } : address);
  for (const name of ["http", "raft"]) inherited[name] = general(addressIn(config, name));
  if (config.listen !== undefined) {
    inherited.listen = listenersIn(config).map(([protocol, address]) => `${protocol}=${general(address)}`);
  }
  return inherited;
}

/** Sets the advertised address for each listen address in `config`. */
export function withAddresses(config: Config, host: string): Config {
  const result = { ...config };
  for (const name of ["http", "raft"].filter((name) => name in config)) {
    const address = addressIn(config, name);
    result[name] = listenAddress(address, host, `--${name} `);
    result[`advertise-${name}`] = formatHostPort({ ...address, host });
  }
  if (config.listen === undefined) return result;
  const listen: string[] = [];
  const advertise: string[] = [];
  for (const [protocol, address] of listenersIn(config)) {
    // A protocol may serve only the applications on the node's own machine.
    const reachedAt = isLoopback(address.host) && !isLoopback(host) ? address.host : host;
    listen.push(`${protocol}=${listenAddress(address, reachedAt, `--listen ${protocol}=`)}`);
    advertise.push(`${protocol}=${formatHostPort({ ...address, host: reachedAt })}`);
  }
  return { ...result, listen, advertise };
}

function listenAddress(address: HostPort, host: string, flag: string): string {
  if (address.host === host) return formatHostPort(address);
  if (!isWildcard(address.host)) {
    throw new UsageError(
      `Cannot listen on ${
        formatHostPort(address)
      } for the node at ${host}; use ${flag}0.0.0.0:${address.port}`,
    );
  }
  // Nodes on loopback addresses share a machine, so they cannot all use a wildcard.
  if (isLoopback(host)) return formatHostPort({ ...address, host });
  return formatHostPort(isIP(host) === 6 ? { ...address, host: "::" } : address);
}

function addressIn(config: Config, name: string): HostPort {
  return parseHostPort(String(config[name]), `--${name}`);
}

function listenersIn(config: Config): [string, HostPort][] {
  return [
    ...readProtocolAddresses(readOptionValue(LISTEN, config.listen, "--listen") as string[], "--listen"),
  ];
}
