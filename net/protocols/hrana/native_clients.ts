/**
 * Keeps `PRAGMA foreign_keys` across the streams of libSQL's native client, which embedded replicas use. That client
 * closes its stream after each statement outside a transaction, and only its TCP connection identifies it.
 */
import type { ForeignKeyMode } from "../../../core/base/foreign_keys_switch.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { RecentMap } from "../../../core/base/recent_map.ts";
import type { HttpRequest, RequestConnection } from "../../server/http/http_message.ts";
import { batonOf } from "./baton.ts";
import { joinJson, type Json } from "./stream.ts";

/** What the node that received a request knows about its native client. */
export interface NativeClient {
  /** The mode for a new stream, or undefined if the connection has no setting. */
  readonly foreignKeys?: ForeignKeyMode | undefined;
  /** Whether the client's next request may arrive on another connection. */
  readonly isProxied: boolean;
}

interface ConnectionState {
  readonly key: string;
  /** The baton in the last response. */
  baton?: string | undefined;
  foreignKeys?: ForeignKeyMode | undefined;
}

const NATIVE_VERSION = /^libsql-remote-\d/;
const PROXY_HEADERS = ["via", "forwarded", "x-forwarded-for", "x-forwarded-proto", "x-real-ip"];
/** Matches the field that `report` adds. It is in the first two parts and the first 200 bytes of a response. */
const REPORTED = /^\{"baton":[^,]*,"base_url":null,"foreign_keys":"(on|off)"/;
const HEAD_BYTES = 200;
const UTF8 = new TextDecoder();

/**
 * If a client turned foreign keys off and its connection no longer identifies it, any stream with the same key may
 * belong to that client. Such streams start in the mode `guarded`. A key stands for a database and a token.
 */
export class NativeClients {
  readonly #clock: Clock;
  readonly #connections = new WeakMap<RequestConnection, ConnectionState>();
  readonly #guardedUntilMs = new RecentMap<string, Milliseconds>(LIMITS.hranaStreamsMax);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Serves a request on the node that received it, and records the setting that the response reports. */
  async serve(
    { connection, headers, version }: HttpRequest,
    key: string,
    baton: string | undefined,
    respond: (client: NativeClient) => Promise<Json>,
  ): Promise<Json> {
    const known = connection && this.#connections.get(connection);
    const state: ConnectionState = known?.key === key ? known : { key };
    if (connection !== undefined && state !== known) {
      if (known !== undefined) this.#lose(known);
      this.#connections.set(connection, state);
      connection.onClose = (wasDropped) => {
        if (wasDropped) this.#lose(state);
      };
    }
    const isProxied = connection === undefined || version === "1.0" ||
      headers.get("connection") === "close" ||
      PROXY_HEADERS.some((name) => headers.has(name)) || (baton !== undefined && baton !== state.baton);
    if (isProxied) this.#lose(state);
    const response = await respond({ foreignKeys: state.foreignKeys ?? this.modeOf(key), isProxied });
    const head = joinJson(response.slice(0, 2).map((part) => part.slice(0, HEAD_BYTES)));
    state.baton = batonOf(head);
    const setting = REPORTED.exec(UTF8.decode(head))?.[1] as "on" | "off" | undefined;
    if (!isProxied) state.foreignKeys = setting ?? state.foreignKeys;
    if (setting === "on") this.#guardedUntilMs.delete(key);
    return response;
  }

  /** Returns `guarded` if a stream without a known setting may belong to a client that turned foreign keys off. */
  modeOf(key: string): "guarded" | undefined {
    return this.#clock.nowMs() < (this.#guardedUntilMs.get(key) ?? -Infinity) ? "guarded" : undefined;
  }

  /** Runs on the node that holds the stream. Returns the response field that reports a client's new setting. */
  report(key: string, { isProxied }: NativeClient, setting: "on" | "off"): string {
    if (setting === "on") this.#guardedUntilMs.delete(key);
    else if (isProxied) this.#guard(key);
    return `,"foreign_keys":"${setting}"`;
  }

  #lose(state: ConnectionState): void {
    if (state.foreignKeys === "off") this.#guard(state.key);
    state.foreignKeys = undefined;
  }

  #guard(key: string): void {
    this.#guardedUntilMs.set(key, this.#clock.nowMs() + LIMITS.hranaLostSettingMsMax);
  }
}

export function isNativeClient({ headers }: HttpRequest): boolean {
  return NATIVE_VERSION.test(headers.get("x-libsql-client-version") ?? "");
}
