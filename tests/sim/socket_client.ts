/** The real TypeScript client, connected to each node's real call socket and HTTP application. */
import type { Milliseconds } from "../../core/base/ids.ts";
import type { Node } from "../../core/node/node.ts";
import type { Runtime } from "../../net/client/calls/runtime.ts";
import type { CallSocket } from "../../net/client/calls/socket/call_socket.ts";
import { Client } from "../../net/client/client.ts";
import { fetchFrom } from "../../net/embedded/app_fetch.ts";
import { createApp } from "../../net/server/http/app.ts";
import type { HttpHandler } from "../../net/server/http/http_message.ts";
import { manualRuntime } from "../support/client_cluster.ts";
import { socketPair } from "../support/memory_sockets.ts";
import { openAccess } from "../support/open_access.ts";
import { Clients } from "./clients.ts";
import { LifeClock } from "./life.ts";
import type { Machine, SimCluster } from "./sim_cluster.ts";

const ADMIN_TOKEN = "an-admin-token-that-is-long-enough";

/** A client's way to one machine's address. The delays apply only to its socket. */
export interface ClientLink {
  /** The delay in each direction, besides one step. */
  delayMs: Milliseconds;
  /** Whether the node's messages stay in the network. */
  isHeld: boolean;
  /** Whether the node's handshake announces witness reads. */
  hasWitnesses: boolean;
  /** The machine that the address reaches instead, as it can behind a proxy. */
  target: Machine | undefined;
}

interface Packet {
  readonly dueMs: Milliseconds;
  readonly bytes: Uint8Array;
}

const apps = new WeakMap<Node, HttpHandler>();

export class SocketClient {
  readonly client: Client;
  /** While the client is paused, its timers do not fire. */
  readonly life = { isOver: false, isPaused: false };
  /** Called with the bytes that the client writes to a socket. */
  onWrite: (slot: number, bytes: Uint8Array) => void = () => {};
  readonly #cluster: SimCluster;
  readonly #runtime: Runtime;
  readonly #token: string;
  readonly #http = new Clients();
  readonly #links = new Map<number, ClientLink>();
  readonly #sockets = new Map<number, CallSocket>();
  /** Each function moves the due bytes of one open socket. */
  readonly #carriers = new Set<() => void>();

  constructor(
    cluster: SimCluster,
    seeds: readonly Machine[],
    { token = ADMIN_TOKEN, ...options }: { readonly token?: string; readonly answerBytesMax?: number } = {},
  ) {
    this.#cluster = cluster;
    this.#token = token;
    this.#runtime = manualRuntime(new LifeClock(cluster.clock, this.life, () => 0, 1), async (url, init) => {
      const machine = this.#machineAt(slotOf(url));
      if (machine === undefined) throw new TypeError("connection refused");
      return await this.#http.ask(machine, (node) => fetchFrom(this.#appOf(node))(url, init));
    });
    const callSockets = { socketFor: (url: string) => this.#socketTo(slotOf(url)), close() {} };
    const urls = seeds.map(({ slot }) => `http://127.0.0.1:${8_000 + slot}`);
    this.client = new Client(urls, { token, ...options }, { ...this.#runtime, callSockets });
  }

  link({ slot }: Pick<Machine, "slot">): ClientLink {
    return this.#links.getOrInsert(slot, {
      delayMs: 0,
      isHeld: false,
      hasWitnesses: true,
      target: undefined,
    });
  }

  /** Makes later calls to the address of `from` reach `to`. */
  redirect(from: Machine, to: Machine | undefined): void {
    this.link(from).target = to;
    this.#sockets.get(from.slot)?.retire();
  }

  step(): void {
    this.#http.step();
    for (const carry of this.#carriers) carry();
  }

  #machineAt(slot: number): Machine | undefined {
    const machine = this.link({ slot }).target ?? this.#cluster.machines.find((each) => each.slot === slot);
    return machine?.isUp ? machine : undefined;
  }

  #appOf(node: Node): HttpHandler {
    const { clock } = this.#cluster;
    const create = () => createApp({ clock, version: "test", access: openAccess(node, clock, ADMIN_TOKEN) });
    return apps.getOrInsertComputed(node, create);
  }

  #socketTo(slot: number): CallSocket | "rejected" {
    const known = this.#sockets.get(slot);
    if (known?.isUsable()) return known;
    const machine = this.#machineAt(slot);
    if (machine === undefined) return "rejected";
    const socket = this.#open(slot, machine);
    this.#sockets.set(slot, socket);
    return socket;
  }

  #open(slot: number, machine: Machine): CallSocket {
    const [{ clock }, { life, node }, link] = [this.#cluster, machine, this.link({ slot })];
    const handle = this.#appOf(node!);
    const { client, connection } = socketPair(this.#runtime, { handle }, this.#token, link.hasWitnesses);
    const [calls, responses]: [Packet[], Packet[]] = [[], []];
    const packetOf = (bytes: Uint8Array) => ({ dueMs: clock.nowMs() + link.delayMs, bytes: bytes.slice() });
    const isDue = ([first]: readonly Packet[]) => first !== undefined && first.dueMs <= clock.nowMs();
    const isDead = () => machine.life !== life || machine.disk.isDown;
    const receive = connection.push.bind(connection);
    connection.push = (bytes) => (this.onWrite(slot, bytes), void calls.push(packetOf(bytes)));
    connection.onWrite = (bytes) => void (isDead() || responses.push(packetOf(bytes)));
    const carry = (): void => {
      while (!link.isHeld && isDue(responses)) client.onData(responses.shift()!.bytes);
      if (isDead()) connection.close();
      if (connection.isClosed) return void this.#carriers.delete(carry);
      while (isDue(calls)) receive(calls.shift()!.bytes);
    };
    this.#carriers.add(carry);
    return client;
  }
}

function slotOf(url: string): number {
  return Number(new URL(url).port) - 8_000;
}

/** A socket measures its idle time with `Date.now`, so a run is reproducible only if that is simulated too. */
export function simulateDate({ clock }: SimCluster): Disposable {
  const { now } = Date;
  Date.now = () => clock.wallMs();
  return { [Symbol.dispose]: () => void (Date.now = now) };
}
