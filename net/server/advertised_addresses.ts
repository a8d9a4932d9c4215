/** Determines a node's advertised addresses from its options and network interfaces. */
import { NodeError } from "../../core/base/errors.ts";
import { formatHostPort, type HostPort, isWildcard, parseHostPort } from "../common/host_port.ts";
import { UsageError } from "../common/usage_error.ts";
import type { ServeOptions } from "./serve_options.ts";

/**
 * Returns the addresses to advertise. A node that listens on a wildcard address advertises the `--join` entry
 * that matches its own host and port. Every machine can therefore use the same command line.
 * @param isOwnHost whether a host name or address belongs to this machine
 * @param lastRaftAddress the previously advertised address. It is the fallback if no entry or several entries
 * match.
 * @throws NodeError if no entry matches yet; UsageError if a retry would not help
 */
export function advertisedAddresses(
  { http, raft, advertiseHttp, advertiseRaft, join, bootstrap }: ServeOptions,
  isOwnHost: (host: string) => boolean,
  lastRaftAddress?: string,
): { readonly httpAddress: string; readonly raftAddress: string } {
  const raftAddress = advertiseRaft ??
    (isWildcard(raft.host) ? ownAddress(raft, join, isOwnHost, lastRaftAddress) : formatHostPort(raft));
  if (!bootstrap && join.length > 0 && join.every((address) => address === raftAddress)) {
    throw new UsageError(
      `Cannot join through ${raftAddress}: that is this node; list the other nodes too, or start a single-node cluster with --bootstrap`,
    );
  }
  const host = isWildcard(http.host) ? parseHostPort(raftAddress, "--raft").host : http.host;
  return { raftAddress, httpAddress: advertiseHttp ?? formatHostPort({ host, port: http.port }) };
}

function ownAddress(
  { port }: HostPort,
  join: readonly string[],
  isOwnHost: (host: string) => boolean,
  lastRaftAddress: string | undefined,
): string {
  const own = join.filter((address) => {
    const listed = parseHostPort(address, "--join");
    return listed.port === port && isOwnHost(listed.host);
  });
  if (own.length === 1) return own[0] as string;
  if (lastRaftAddress !== undefined && join.includes(lastRaftAddress)) return lastRaftAddress;
  const text = `Cannot determine the address to advertise for port ${port}`;
  if (own.length > 1) {
    throw new UsageError(`${text}: ${own.join(" and ")} are both local; choose one with --advertise-raft`);
  }
  // The network may not be up yet. Throw a NodeError rather than a UsageError, so that a supervisor restarts
  // the node.
  throw new NodeError(
    "no_leader",
    `${text}: none of ${
      join.join(", ")
    } is local; restart the node when the network is up, or pass --advertise-raft`,
  );
}

/**
 * Whether the address belongs to one of these interfaces. All of 127.0.0.0/8 is local, although the loopback
 * interface lists only one address.
 */
export function isOwnAddress(address: string, interfaces: readonly { readonly address: string }[]): boolean {
  return address.startsWith("127.") || interfaces.some((each) => each.address === address);
}
