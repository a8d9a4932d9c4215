import { ERROR_CODES, type ErrorCode, NodeError } from "../../../core/base/errors.ts";
import { Unreachable } from "../../../core/base/failures/slow_leader.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import type { ErrorBody } from "../../common/error_body.ts";
import {
  CLUSTER_HEADER,
  decodeMessage,
  LEADS_HEADER,
  MOUNT_PATH,
  MOUNT_TYPE,
  type MountMessage,
  type MountMethod,
} from "../../common/mount_messages.ts";
import { HttpLink, type LinkResponse } from "./http_link.ts";
import type { RenewedToken } from "./renewed_token.ts";

export interface Credentials {
  readonly token?: string | RenewedToken | undefined;
  /** CA certificates to trust in addition to the public ones, as PEM text. */
  readonly authority?: string | undefined;
}

export interface Outcome {
  readonly result: MountMessage | NodeError;
  /** Set if a node that serves mounts accepted the token. */
  readonly clusterId?: string | undefined;
  readonly leads?: boolean;
}

/** Nodes and proxies close idle connections, and a call on a closed connection would fail. */
const IDLE_MS_MAX = 4_000;
/** A node returns these errors before it acts on a call. */
const TOKEN_ERRORS: ReadonlySet<ErrorCode> = new Set(["unauthorized", "forbidden"]);

/** The connections to one URL. Each call in progress has its own, so a renewal never waits behind pages. */
export class RemoteNode {
  readonly url: URL;
  readonly #token: Credentials["token"];
  readonly #authority: string | undefined;
  readonly #path: string;
  readonly #headers: string;
  readonly #busy = new Set<HttpLink>();
  /** The most recently used link is last. */
  readonly #idle: HttpLink[] = [];

  constructor(url: URL, { token, authority }: Credentials) {
    this.url = url;
    this.#token = token;
    this.#authority = authority;
    this.#path = url.pathname.replace(/\/$/, "") + MOUNT_PATH;
    this.#headers = `host: ${url.host}\r\ncontent-type: ${MOUNT_TYPE}\r\n`;
  }

  /** Never rejects. If the token is rejected and its file has a new one, the call is sent once more. */
  async call(
    method: MountMethod,
    body: readonly Uint8Array[],
    clusterId: string | undefined,
    timeoutMs: Milliseconds,
  ): Promise<Outcome> {
    const token = this.#token;
    const headers = this.#headers + (clusterId === undefined ? "" : `${CLUSTER_HEADER}: ${clusterId}\r\n`);
    const send = (bearer: string | undefined): Promise<Outcome> =>
      this.#send(
        method,
        headers + (bearer === undefined ? "" : `authorization: Bearer ${bearer}\r\n`),
        body,
        timeoutMs,
      );
    if (typeof token !== "object") return await send(token);
    const sent = token.current;
    const outcome = await send(sent);
    if (!(outcome.result instanceof NodeError) || !TOKEN_ERRORS.has(outcome.result.code)) return outcome;
    await token.renew();
    return token.current === sent ? outcome : await send(token.current);
  }

  async #send(
    method: MountMethod,
    headers: string,
    body: readonly Uint8Array[],
    timeoutMs: Milliseconds,
  ): Promise<Outcome> {
    this.#closeIdle(performance.now() - IDLE_MS_MAX);
    const link = this.#idle.pop() ?? new HttpLink(this.url, this.#authority);
    this.#busy.add(link);
    try {
      const response = await link.post(this.#path + method, headers, body, timeoutMs);
      if (link.isOpen) this.#idle.push(link);
      const isSuccess = response.status === 200 && response.headers.get("content-type") === MOUNT_TYPE;
      return {
        result: isSuccess ? decodeMessage(response.body) : this.#errorIn(response),
        clusterId: response.headers.get(CLUSTER_HEADER),
        leads: response.headers.get(LEADS_HEADER) === "1",
      };
    } catch (error) {
      this.#closeIdle(Infinity);
      return { result: this.#unreachable(method, messageOf(error)) };
    } finally {
      this.#busy.delete(link);
    }
  }

  /** Closes all connections, and fails their calls. */
  disconnect(): void {
    this.#closeIdle(Infinity);
    for (const link of this.#busy) link.close();
  }

  #closeIdle(beforeMs: Milliseconds): void {
    while (this.#idle.length > 0 && this.#idle[0]!.usedMs < beforeMs) this.#idle.shift()!.close();
  }

  #unreachable(method: MountMethod, reason: string): NodeError {
    const message = `Cannot reach ${this.url.origin}: ${reason}`;
    if (/certificate/i.test(reason)) {
      return new NodeError(
        "bad_request",
        `${message}; pass its CA with --tls-ca, and use a name in its certificate`,
      );
    }
    return new Unreachable(method === "commit" ? "commit_unknown" : "timeout", message);
  }

  #errorIn({ status, body }: LinkResponse): NodeError {
    const { origin } = this.url;
    const error = parseError(body);
    if (error === undefined) {
      if (status >= 500 || status === 408 || status === 429) {
        throw new Error(`a proxy returned HTTP status ${status}`);
      }
      const fix = status === 413 ? "let the proxy accept requests of 2 MiB" : "check the URL and any proxy";
      return new NodeError(
        "bad_request",
        `${origin} returned HTTP status ${status} without a walraft response; ${fix}`,
      );
    }
    const { code, message, retry, may_have_committed: _, ...details } = error;
    if (Object.hasOwn(ERROR_CODES, code)) return new NodeError(code, message, details);
    return new NodeError(retry === "never" ? "bad_request" : "commit_unknown", message);
  }
}

function parseError(body: Uint8Array): ErrorBody["error"] | undefined {
  try {
    const { error } = JSON.parse(new TextDecoder().decode(body));
    return typeof error.retry === "string" ? error : undefined;
  } catch {
    return undefined;
  }
}
