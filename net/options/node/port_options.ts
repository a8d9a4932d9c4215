/** Options for client listeners and TLS, and the check that each listener is protected. */
import { formatHostPort, type HostPort, isLoopback, parseHostPort } from "../../common/host_port.ts";
import type { TlsFiles } from "../../common/tcp/credentials.ts";
import type { OptionReader } from "../option_reader.ts";
import type { OptionSpec } from "../option_spec.ts";
import { UsageError } from "../../common/usage_error.ts";

export const LISTEN = {
  kind: "list",
  name: "listen",
  value: "PROTOCOL=HOST:PORT",
  help: "serve an additional protocol at this address, such as dqlite=127.0.0.1:9001; repeatable",
} as const satisfies OptionSpec;

export const SERVER_TLS = [
  {
    kind: "text",
    name: "tls-cert",
    value: "FILE",
    help: "TLS certificate for client connections; walraft certs can create one",
  },
  {
    kind: "text",
    name: "tls-key",
    value: "FILE",
    help: "private key for --tls-cert; both files are reloaded when they change",
  },
  {
    kind: "text",
    name: "tls-ca",
    value: "FILE",
    help: "CA for verifying client certificates, for protocols without tokens (dqlite)",
  },
] as const satisfies readonly OptionSpec[];

/** Parses `PROTOCOL=HOST:PORT` entries. Each protocol may appear only once. */
export function readProtocolAddresses(
  texts: readonly string[],
  origin: string,
): ReadonlyMap<string, HostPort> {
  const addresses = new Map<string, HostPort>();
  for (const text of texts) {
    const [, protocol, address] = /^([a-z][a-z0-9]*)=(.+)$/.exec(text) ?? [];
    if (protocol === undefined || address === undefined || addresses.has(protocol)) {
      throw new UsageError(
        `Cannot use "${text}" for ${origin}: it must be PROTOCOL=HOST:PORT, such as ` +
          "dqlite=127.0.0.1:9001, once for each protocol",
      );
    }
    addresses.set(protocol, parseHostPort(address, origin));
  }
  return addresses;
}

/** The settings that control access to client listeners. */
export interface ClientAccess {
  readonly token: string | undefined;
  /** Undefined if client connections are unencrypted. */
  readonly tls?: TlsFiles | undefined;
  /**
   * The protocols that may run without encryption. If a listed protocol does not support tokens, it may also
   * run without authentication.
   */
  readonly insecure: readonly string[];
}

export function readServerTls(reader: OptionReader): TlsFiles | undefined {
  const { tlsCert: certificate, tlsKey: key, tlsCa: authority } = reader.valuesOf(SERVER_TLS);
  if (certificate !== undefined && key !== undefined) {
    // Read the CA file now, so that a bad path produces a clear error. For example, the user may have set
    // WALRAFT_TLS_CA to a relative path for client commands in another directory.
    reader.fileText("tls-ca");
    return { certificate, key, authority };
  }
  // If only WALRAFT_TLS_CA is set, it is meant for client commands, so the node ignores it.
  if (certificate === undefined && key === undefined) return undefined;
  throw new UsageError(
    "TLS requires both --tls-cert and --tls-key; walraft certs can create the files",
  );
}

/** The protocols whose clients authenticate with a token. All other protocols use client certificates. */
const KNOWS_TOKENS: ReadonlySet<string> = new Set(["http", "line", "mysql", "pages"]);

/**
 * Checks that every client listener encrypts remote traffic and authenticates it with a token or a
 * certificate. `--insecure` exempts a listener that is protected in some other way. Throws UsageError.
 */
export function checkListeners(
  listeners: ReadonlyMap<string, HostPort>,
  { token, tls, insecure }: ClientAccess,
): void {
  for (const protocol of insecure) {
    if (protocol === "http" || listeners.has(protocol)) continue;
    throw new UsageError(`Cannot use --insecure for ${protocol}: there is no --listen for that protocol`);
  }
  for (const [protocol, address] of listeners) {
    const knowsTokens = KNOWS_TOKENS.has(protocol);
    // A loopback listener is normally exempt. It is not exempt if a token is set and the protocol cannot
    // check tokens, because local programs could then bypass the token.
    const isOwn = isLoopback(address.host) && (knowsTokens || token === undefined);
    if (isOwn || insecure.includes(protocol)) continue;
    const everybody = "anyone who can reach the port would have full access";
    // Maps each missing option to the risk of running without it.
    const missing = new Map<string, string>();
    if (tls === undefined) {
      missing.set(
        "--tls-cert and --tls-key",
        "traffic would be unencrypted",
      );
    }
    if (knowsTokens && token === undefined) missing.set("--token", everybody);
    if (!knowsTokens && tls?.authority === undefined) {
      missing.set("--tls-ca", everybody);
    }
    if (missing.size === 0) continue;
    const [flags, reasons] = [missing.keys(), missing.values()].map((texts) => [...texts].join(", and "));
    const advice = tls === undefined ? " (see walraft certs --help)" : "";
    throw new UsageError(
      `Cannot listen on ${protocol}=${formatHostPort(address)}: ${reasons}; set ${flags}${advice}, ` +
        `or accept it with --insecure ${protocol}`,
    );
  }
}
