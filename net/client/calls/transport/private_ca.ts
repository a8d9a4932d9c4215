/** Implements the `ca` option. `fetch` has no standard option for it, so each runtime needs its own. */
import { invalidArgument } from "../../walraft_error.ts";
import type { Dispatcher } from "./pool_transport.ts";
import { globalDispatcher } from "./node_pool.ts";

/** PEM text, which can contain several certificates. */
export type Certificates = string | Uint8Array | readonly (string | Uint8Array)[];

export interface PrivateCa {
  readonly pem: string;
  /** The options to add to each `fetch`. */
  readonly init: object;
  /** In Node.js, the connection pool that replaces the global one. */
  readonly dispatcher?: Dispatcher;
}

interface Runtimes {
  readonly Deno?: { createHttpClient(options: { caCerts: string[] }): unknown };
  readonly Bun?: unknown;
}

/** Clients with the same CA share their connections, because some programs create a client per request. */
const shared = new Map<string, PrivateCa>();
/** More than the CAs of any deployment. Beyond this, the oldest pool is no longer shared. */
const SHARED_MAX = 64;

/** @throws WalraftError `invalid_argument` if the option cannot take effect */
export function privateCa(ca: Certificates, urls: readonly string[], hasOwnFetch: boolean): PrivateCa {
  const pem = [ca].flat().map((each) => each instanceof Uint8Array ? new TextDecoder().decode(each) : each)
    .join("\n").replaceAll("\uFEFF", "");
  if (!pem.includes("-----BEGIN CERTIFICATE-----")) {
    throw unusable(
      'it contains no PEM certificate; pass the contents of the file, such as readFileSync("ca.pem")',
    );
  }
  const unencrypted = urls.find((url) => !url.startsWith("https:"));
  if (unencrypted !== undefined) throw unusable(`${unencrypted} does not use TLS; use https:// in the URL`);
  if (hasOwnFetch) throw unusable("the fetch option makes its own connections; give the CA to that function");
  const trusted = shared.get(pem) ?? trust(pem);
  const [oldest] = shared.set(pem, trusted).keys();
  if (shared.size > SHARED_MAX) shared.delete(oldest!);
  return trusted;
}

function trust(pem: string): PrivateCa {
  const { Deno: deno, Bun: bun } = globalThis as Runtimes;
  if (deno !== undefined) return { pem, init: { client: deno.createHttpClient({ caCerts: [pem] }) } };
  if (bun !== undefined) return { pem, init: { tls: { ca: pem } } };
  // Node.js creates its global dispatcher on first use, and does not export the class.
  new Headers();
  const Agent = globalDispatcher()?.constructor;
  if (Agent?.name !== "Agent") {
    throw unusable(
      "it needs Deno, Bun, or Node.js without a proxy or a custom dispatcher; " +
        "add the CA to the runtime instead, for example with NODE_EXTRA_CA_CERTS",
    );
  }
  const dispatcher: Dispatcher = Reflect.construct(Agent, [{ connect: { ca: pem } }]);
  return { pem, init: { dispatcher }, dispatcher };
}

function unusable(reason: string): Error {
  return invalidArgument(`Cannot use the ca option: ${reason}`);
}
