/**
 * Keeps `PRAGMA foreign_keys` across the streams of libSQL's native client, which embedded replicas and Python
 * use. That client closes its stream after each statement outside a transaction, and only its TCP connection
 * identifies it.
 *
 * Go's driver also closes its stream between calls, but all of a program's sessions share its TCP connections. Its
 * setting is therefore treated as lost, as if it were behind a proxy.
 */
import { NodeError } from "../../../core/base/errors.ts";
import type { Cluster } from "../../../core/service/cluster.ts";
import type { HttpRequest, RequestConnection } from "../../server/http/http_message.ts";
import { batonOf, RESPONSE_HEAD_BYTES } from "./baton.ts";
import type { ForeignKeySwitches, SwitchOwner } from "./foreign_key_switches.ts";
import { joinJson, type Json } from "./stream.ts";

/** What the node that received a request knows about its native client. */
export interface NativeClient {
  /** The connection's setting, if it has one. */
  readonly foreignKeys?: "on" | "off" | undefined;
  /** Set unless the client is an embedded replica. */
  readonly driver?: "python" | "go";
}

interface ConnectionState {
  readonly owner: SwitchOwner;
  /** The baton in the last response. */
  baton?: string | undefined;
  foreignKeys?: "on" | "off" | undefined;
  isClosed?: boolean;
}

const PROXY_HEADERS = ["via", "forwarded", "x-forwarded-for", "x-forwarded-proto", "x-real-ip"];
/** Matches the field that reports a new setting. It is in the first two parts of a response. */
const REPORTED = /^\{"baton":[^,]*,"base_url":null,"foreign_keys":"(on|off)"/;
const UTF8 = new TextDecoder();

/** Tracks the setting of each connection. `GuardedSession` serves the connections that have none. */
export class NativeClients {
  readonly #node: Pick<Cluster, "isReady">;
  readonly #switches: ForeignKeySwitches;
  readonly #connections = new WeakMap<RequestConnection, ConnectionState>();
  /** The connections with foreign keys off, and the IDs of their switches. */
  readonly #switchIds = new Map<ConnectionState, string>();

  constructor(node: Pick<Cluster, "isReady">, switches: ForeignKeySwitches) {
    this.#node = node;
    this.#switches = switches;
  }

  /** Serves a request on the node that received it, and records the setting that the response reports. */
  async serve(
    { connection, headers, version }: HttpRequest,
    owner: SwitchOwner,
    baton: string | undefined,
    respond: (native: NativeClient) => Promise<Json>,
  ): Promise<Json> {
    const { driver } = owner;
    const state = connection === undefined || driver === "go"
      ? { owner, isClosed: true }
      : this.#stateOf(connection, owner);
    const hasMoved = baton !== undefined && baton !== state.baton;
    const previous = hasMoved ? this.#switchIds.keys().find((each) => each.baton === baton) : undefined;
    if (previous !== undefined) this.#forget(previous);
    const isProxied = hasMoved || version === "1.0" || headers.get("connection") === "close" ||
      PROXY_HEADERS.some((name) => headers.has(name));
    if (isProxied) this.#forget(state);
    const response = await respond({ foreignKeys: state.foreignKeys });
    const head = joinJson(response.slice(0, 2).map((part) => part.slice(0, RESPONSE_HEAD_BYTES)));
    state.baton = batonOf(head);
    const setting = REPORTED.exec(UTF8.decode(head))?.[1] as "on" | "off" | undefined;
    if (setting === undefined) return response;
    await this.#record(state, setting, !isProxied && !state.isClosed).catch((error) => {
      if (!(error instanceof NodeError)) throw error;
      // Python programs that only read also send OFF, and must keep working while writes fail.
      if (state.foreignKeys === "off" && driver === "python") return;
      // An unrecorded ON can only make later statements fail.
      if (setting === "off") throw notRecorded(error);
    });
    return response;
  }

  #stateOf(connection: RequestConnection, owner: SwitchOwner): ConnectionState {
    const known = this.#connections.get(connection);
    if (known?.owner.client === owner.client && known.owner.driver === owner.driver) return known;
    if (known !== undefined) this.#forget(known);
    const state: ConnectionState = { owner };
    this.#connections.set(connection, state);
    connection.onClose = (wasDropped) => {
      state.isClosed = true;
      const id = this.#switchIds.get(state);
      // A TCP proxy closes its connections to a node that is not ready.
      if (id === undefined || wasDropped || !this.#node.isReady()) return this.#forget(state);
      this.#switchIds.delete(state);
      // After a failure, the switch counts as lost, which is safe.
      this.#switches.markClosed(owner, id).catch(() => {});
    };
    return state;
  }

  /** @param isDirect whether the client's next request will arrive on the same connection */
  async #record(state: ConnectionState, setting: "on" | "off", isDirect: boolean): Promise<void> {
    const known = this.#switchIds.get(state);
    if (setting === "on") {
      return await this.#switches.remove(state.owner, known).finally(() => {
        this.#forget(state);
        if (isDirect) state.foreignKeys = "on";
      });
    }
    const id = known ?? this.#switches.newId();
    if (isDirect) {
      state.foreignKeys = "off";
      this.#switchIds.set(state, id);
      this.#switches.open.add(id);
    }
    await this.#switches.add(state.owner, id);
  }

  #forget(state: ConnectionState): void {
    const id = this.#switchIds.get(state);
    if (id !== undefined) this.#switches.open.delete(id);
    this.#switchIds.delete(state);
    state.foreignKeys = undefined;
  }
}

function notRecorded(cause: NodeError): NodeError {
  const message = `Cannot record PRAGMA foreign_keys = OFF (${cause.message}); run it again. ` +
    "Any other statements in this request have run";
  return new NodeError("commit_unknown", message, {}, { cause });
}
