/** Runs nodes on a transport implementation with a manual clock. */
import { equal } from "node:assert/strict";
import { assert, assertDefined } from "../../core/base/assert.ts";
import type { NodeId } from "../../core/base/ids.ts";
import type { PeerAddress, Random, Transport, TransportHandler } from "../../core/base/ports.ts";
import { TcpTransport, type TcpTransportOptions } from "../../net/peer/tcp_transport.ts";
import type { TransportHarness } from "../contracts/transport_contract.ts";
import { ManualClock } from "./manual_clock.ts";
import { MemoryNetwork } from "./memory_transport.ts";
import { watchIo } from "./real_io.ts";
import { advanceUntil, until, untilIoSettles } from "./waits.ts";

/** Waits for one macrotask, so that sockets and promises can make progress. */
const turn = () => new Promise<void>((resolve) => setTimeout(resolve, 0));

export const TEST_RANDOM: Random = {
  next: () => 0.5,
  bytes: (length) => crypto.getRandomValues(new Uint8Array(length)),
};

export interface NotedEvent {
  readonly name: string;
  readonly facts: Record<string, unknown>;
}

abstract class ClockedHarness implements TransportHarness {
  readonly clock = new ManualClock();
  readonly transports = new Map<NodeId, Transport>();

  abstract start(id: NodeId, handler: TransportHandler): Promise<Transport>;
  abstract addressOf(id: NodeId): string;

  connect(id: NodeId, peers: readonly NodeId[]): void {
    const addresses = peers.map((peer): PeerAddress => ({ id: peer, raftAddress: this.addressOf(peer) }));
    assertDefined(this.transports.get(id), "transport").setPeers(addresses);
  }

  /** Waits without advancing the clock. */
  until(what: string, condition: () => boolean): Promise<void> {
    return until(condition, `the time when ${what}`);
  }

  /** Waits for an event that a timer causes. */
  advanceUntil(what: string, condition: () => boolean, stepMs = 1): Promise<void> {
    return advanceUntil(this.clock, stepMs, condition, `the time when ${what}`);
  }

  async pass(ms: number): Promise<void> {
    await untilIoSettles();
    this.clock.advance(ms);
    await turn();
    await untilIoSettles();
  }

  async close(): Promise<void> {
    for (const transport of this.transports.values()) await transport.close();
    await this.pass(0);
    this.clock.advance(60_000);
    equal(this.clock.timerCount, 0, "timers leaked");
  }
}

export class MemoryHarness extends ClockedHarness {
  readonly network = new MemoryNetwork(this.clock);

  override start(id: NodeId, handler: TransportHandler): Promise<Transport> {
    const transport = this.network.join(id, handler);
    this.transports.set(id, transport);
    return Promise.resolve(transport);
  }

  /** This network delivers its messages on the clock. */
  override until(what: string, condition: () => boolean): Promise<void> {
    return this.advanceUntil(what, condition);
  }

  override addressOf(id: NodeId): string {
    return `member-${id}:1`;
  }
}

export class TcpHarness extends ClockedHarness {
  /** The events from all nodes, in order. */
  readonly events: NotedEvent[] = [];
  readonly #ports = new Map<NodeId, number>();
  readonly #options: Partial<TcpTransportOptions>;

  constructor(options: Partial<TcpTransportOptions> = {}) {
    super();
    watchIo();
    this.#options = options;
  }

  /** @param options overrides for this node */
  override start(
    id: NodeId,
    handler: TransportHandler,
    options: Partial<TcpTransportOptions> = {},
  ): Promise<TcpTransport> {
    const identity = { clusterId: "blue", nodeId: id, ...this.#options.identity, ...options.identity };
    const transport = new TcpTransport({
      clock: this.clock,
      random: TEST_RANDOM,
      events: { event: (name, facts) => void this.events.push({ name, facts }) },
      serveBefore: () => Promise.reject(new Error("It is a member")),
      ...this.#options,
      ...options,
    });
    // A restarted node must listen on its previous port.
    const port = transport.listen(`127.0.0.1:${this.#ports.get(id) ?? 0}`);
    this.#ports.set(id, port);
    transport.become({ ...identity, raftAddress: this.addressOf(id) }, handler);
    this.transports.set(id, transport);
    return Promise.resolve(transport);
  }

  tcp(id: NodeId): TcpTransport {
    const transport = this.transports.get(id);
    assert(transport instanceof TcpTransport, () => `Member ${id} was not started`);
    return transport;
  }

  portOf(id: NodeId): number {
    return assertDefined(this.#ports.get(id), "port");
  }

  /** Routes connections for node `id` to another port, such as a proxy or a test that imitates the node. */
  setPort(id: NodeId, port: number): void {
    this.#ports.set(id, port);
  }

  override addressOf(id: NodeId): string {
    return `127.0.0.1:${this.portOf(id)}`;
  }

  eventsNamed(name: string): NotedEvent[] {
    return this.events.filter((event) => event.name === name);
  }
}
