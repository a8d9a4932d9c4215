import { UsageError } from "./usage_error.ts";

export interface HostPort {
  /** A host name or IP address. IPv6 addresses have no brackets. */
  readonly host: string;
  readonly port: number;
}

/** Parses `HOST:PORT` or `[IPv6]:PORT`. Throws a UsageError that names `origin` if the text is invalid. */
export function parseHostPort(text: string, origin: string): HostPort {
  const match = /^(?:\[([0-9A-Fa-f:.%]+)\]|([^\s:/@[\]]+)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535) {
    throw new UsageError(`Cannot use "${text}" for ${origin}: it must be HOST:PORT, such as 127.0.0.1:4001`);
  }
  return { host: (match[1] ?? match[2]) as string, port };
}

export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Whether the host is a wildcard address. A server can listen on such an address, but clients cannot connect
 * to it.
 */
export function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || /^[0:]+$/.test(host);
}

/**
 * Whether a host is a loopback address. Names other than `localhost` do not count, since they may resolve to
 * anything.
 */
export function isLoopback(hostname: string): boolean {
  const name = hostname.toLowerCase().replace(/^\[|\]$/g, "").replace(/^::ffff:/, "");
  if (name === "localhost" || name === "::1") return true;
  return /^127(\.(25[0-5]|2[0-4][0-9]|1?[0-9]?[0-9])){3}$/.test(name);
}
