/** Everything that depends on which libSQL driver sent a request. The node that receives the request decides. */
import type { HttpRequest } from "../../server/http/http_message.ts";
import type { NativeClient } from "./native_clients.ts";

export interface Driver {
  /** The headers that identify the driver. All of them must match. */
  readonly headers: Readonly<Record<string, RegExp>>;
  /**
   * Whether to omit the padding of base64, as the libSQL server does. Go's driver reads a padded blob as NULL. Other
   * callers keep the padding, because a handwritten program may require it.
   */
  readonly omitsPadding?: true;
  /** Whether the driver reads a batch's rows although it sends `want_rows: false`, which the libSQL server ignores. */
  readonly readsAllRows?: true;
  /** Set if the driver closes its stream between calls, and expects its foreign key setting to last. */
  readonly native?: NativeClient;
}

const VERSION = "x-libsql-client-version";

/** The first match applies. */
const DRIVERS: readonly Driver[] = [
  {
    headers: { [VERSION]: /^libsql-remote-libsql-python-/ },
    omitsPadding: true,
    native: { driver: "python" },
  },
  { headers: { [VERSION]: /^libsql-remote-go-/ }, omitsPadding: true, native: { driver: "go" } },
  // The Rust crate, which embedded replicas, go-libsql and the libsql package for Node.js also use.
  { headers: { [VERSION]: /^libsql-remote-\d/ }, omitsPadding: true, readsAllRows: true, native: {} },
  { headers: { [VERSION]: /./ }, omitsPadding: true },
  // Go's driver does not name itself on a WebSocket.
  {
    headers: { "sec-websocket-protocol": /^hrana1$/, "user-agent": /^Go-http-client\// },
    omitsPadding: true,
  },
];

/** Returns undefined for any other caller, including walraft's own client. */
export function driverOf({ headers }: Pick<HttpRequest, "headers">): Driver | undefined {
  if (!headers.has(VERSION) && !headers.has("sec-websocket-protocol")) return undefined;
  const matches = ([name, pattern]: [string, RegExp]): boolean => pattern.test(headers.get(name) ?? "");
  return DRIVERS.find((driver) => Object.entries(driver.headers).every(matches));
}
