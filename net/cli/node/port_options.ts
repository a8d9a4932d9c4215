/** Ports for clients: which protocols are spoken there, TLS, and the rule that says which may do without. */
import { formatHostPort, type HostPort, isLoopback, parseHostPort } from "../../common/host_port.ts";
import type { TlsFiles } from "../../common/tcp/credentials.ts";
import type { OptionReader } from "../options/option_reader.ts";
import type { OptionSpec } from "../options/option_spec.ts";
import { UsageError } from "../../common/usage_error.ts";

export const LISTEN = {
  kind: "list",
  name: "listen",
  value: "PROTOCOL=HOST:PORT",
  help: "speak a further protocol there, such as dqlite=127.0.0.1:9001; repeatable",
} as const satisfies OptionSpec;

export const SERVER_TLS = [
  {
    kind: "text",
    name: "tls-cert",
    value: "FILE",
    help: "certificate of this node: clients speak TLS; `walraft certs` makes one",
  },
  {
    kind: "text",
    name: "tls-key",
    value: "FILE",
    help: "its key; the files are read again when they change",
  },
  {
    kind: "text",
    name: "tls-ca",
    value: "FILE",
    help: "authority whose certificates let clients in where the protocol knows no token: dqlite",
  },
] as const satisfies readonly OptionSpec[];

/** `PROTOCOL=HOST:PORT`, at most once for each protocol. */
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

/** What decides who may reach a port for clients. */
export interface ClientAccess {
  readonly token: string | undefined;
  /** Undefined: clients speak in clear. */
  readonly tls?: TlsFiles | undefined;
  /** Protocols that are in clear all the same, and open to everybody where they know no token. */
  readonly insecure: readonly string[];
}

export function readServerTls(reader: OptionReader): TlsFiles | undefined {
  const { tlsCert: certificate, tlsKey: key, tlsCa: authority } = reader.valuesOf(SERVER_TLS);
  if (certificate !== undefined && key !== undefined) {
    // Said here because it may come from WALRAFT_TLS_CA, which was set for other commands in another folder.
    reader.fileText("tls-ca");
    return { certificate, key, authority };
  }
  // WALRAFT_TLS_CA alone is there for the other commands.
  if (certificate === undefined && key === undefined) return undefined;
  throw new UsageError(
    "Cannot speak TLS without both --tls-cert and --tls-key; `walraft certs` makes the files for them",
  );
}

/** Protocols whose clients show a token; those of the others show a certificate. */
const KNOWS_TOKENS: ReadonlySet<string> = new Set(["http", "line", "mysql", "pages"]);

/**
 * One rule for all ports of clients: what leaves this machine is encrypted, and nobody gets in without a token or a certificate.
 * `--insecure` is for those who have seen to it in another way. Throws UsageError.
 */
export function checkListeners(
  listeners: ReadonlyMap<string, HostPort>,
  { token, tls, insecure }: ClientAccess,
): void {
  for (const protocol of insecure) {
    if (protocol === "http" || listeners.has(protocol)) continue;
    throw new UsageError(`Cannot use --insecure for ${protocol}: no --listen opens it`);
  }
  for (const [protocol, address] of listeners) {
    const knowsTokens = KNOWS_TOKENS.has(protocol);
    // The programs of this machine may do what they like unless there is a token to keep some of them out.
    const isOwn = isLoopback(address.host) && (knowsTokens || token === undefined);
    if (isOwn || insecure.includes(protocol)) continue;
    const everybody = "whoever reaches the port could do everything";
    // What to give `serve`, and what happens without.
    const missing = new Map<string, string>();
    if (tls === undefined) {
      missing.set(
        "a certificate with --tls-cert and --tls-key",
        "what is said there could be read on the way",
      );
    }
    if (knowsTokens && token === undefined) missing.set("a --token", everybody);
    if (!knowsTokens && tls?.authority === undefined) {
      missing.set("the authority of its clients with --tls-ca", everybody);
    }
    if (missing.size === 0) continue;
    const [gifts, reasons] = [missing.keys(), missing.values()].map((texts) => [...texts].join(", and "));
    const advice = tls === undefined ? " (see `walraft certs --help`)" : "";
    throw new UsageError(
      `Cannot listen on ${protocol}=${
        formatHostPort(address)
      }: ${reasons}; give \`serve\` ${gifts}${advice}, ` +
        `or accept it with --insecure ${protocol}`,
    );
  }
}
