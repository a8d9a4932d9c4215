/** A single-node cluster that serves the dqlite protocol over real sockets, with an in-memory disk. */
import { setImmediate } from "node:timers";
import { SystemClock } from "../../core/host/system_clock.ts";
import { openNode } from "../../core/node/open_node.ts";
import type { Node } from "../../core/node/node.ts";
import type { EngineName } from "../../core/sql/engine.ts";
import { enginesOf } from "../../core/sql/wasm/load_engine.ts";
import { DqliteServer, type DqliteServerOptions } from "../../net/protocols/dqlite/server.ts";
import { listen } from "../../net/common/tcp/listen.ts";
import { checkPlans } from "../../net/server/sessions/plans.ts";
import { freePorts } from "../support/free_ports.ts";
import { MemoryNetwork, MemoryTransport } from "../support/memory_transport.ts";
import { INLINE_WORK, NO_INLINE_WORK, startExecutor } from "../support/node_cluster.ts";
import { openAccess } from "../support/open_access.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { WireClient } from "./wire_client.ts";

export interface InlineOptions {
  /** See `InlineWorkOptions`. */
  readonly isEager?: boolean;
  /** Whether executors run every statement, as they always do with wa-sqlite. */
  readonly isOff?: boolean;
  /** Called when an executor receives a transaction that began on the main thread. */
  readonly onHandover?: () => void;
}

export class WireNode {
  readonly node: Node;
  readonly server: DqliteServer;
  /** The HTTP port that the node advertises. A test that needs HTTP starts its own server on this port. */
  readonly httpPort: number;
  /** The internal errors that the server reported. */
  readonly failures: string[] = [];
  readonly #clients: WireClient[] = [];

  constructor(node: Node, options: Partial<DqliteServerOptions> = {}, httpPort = 0) {
    checkPlans();
    this.node = node;
    this.httpPort = httpPort;
    const clock = new SystemClock();
    this.server = new DqliteServer({
      listener: options.listener ?? listen("127.0.0.1", 0, "--listen"),
      access: openAccess(node, clock),
      clock,
      events: { event: (name, facts) => void this.failures.push(`${name} ${JSON.stringify(facts)}`) },
      ...options,
    });
  }

  static async start(
    options: Partial<DqliteServerOptions> = {},
    engine: EngineName = "sqlite-wasm",
    { isEager, isOff = engine !== "sqlite-wasm", onHandover = () => {} }: InlineOptions = {},
  ): Promise<WireNode> {
    const clock = new SystemClock();
    const httpPort = freePorts(2);
    const port = httpPort + 1;
    const disk = new SimDisk({ seed: 1 });
    const network = new MemoryNetwork();
    const node = await openNode({
      disk,
      clock,
      random: new SeededRandom(1),
      events: { event: () => {} },
      addresses: {
        raftAddress: "127.0.0.1:7001",
        httpAddress: `127.0.0.1:${httpPort}`,
        wireAddress: `127.0.0.1:${port}`,
      },
      join: ["127.0.0.1:7001"],
      openTransport: (serveBefore) => new MemoryTransport(network, serveBefore),
      callOnce: () => Promise.reject(new Error("A single-node cluster must not call other nodes")),
      startExecutor: startExecutor(
        { id: 2, disk, writerGate: SOCKETS_FIRST, readerGate: SOCKETS_FIRST, onHandover },
        clock,
        {},
        enginesOf(engine),
      ),
      inlineWork: { ...INLINE_WORK, ...isOff && NO_INLINE_WORK, isEager },
      readerCount: 1,
      endOfTurn: queueMicrotask,
      // The long timeout prevents the single node from losing leadership if the machine stalls.
      electionTimeoutMs: 60_000,
      heartbeatMs: 50,
      checkpointBytes: 1024 * 1024 * 1024,
      checkpointAgeMs: 300_000,
      retainMs: 0,
      logBytesMax: 1024 * 1024 * 1024,
      createDatabases: true,
      onFatal: (error) => {
        throw error;
      },
    });
    return new WireNode(node, { listener: listen("127.0.0.1", port, "--listen"), ...options }, httpPort);
  }

  /** The dqlite address that the node advertises. */
  get address(): string {
    return `127.0.0.1:${this.server.port}`;
  }

  /** Returns a connection that has sent the handshake. */
  async connect(): Promise<WireClient> {
    const client = await WireClient.connect(this.server.port);
    this.#clients.push(client);
    return client;
  }

  /** A connection with a database open. */
  async open(name = "test.db"): Promise<WireClient> {
    const client = await this.connect();
    await client.ask({ kind: "open", name, flags: 0, vfs: "volatile" });
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.close();
    await this.server.stop(1_000);
    await this.node.stop();
  }
}

/** Yields to socket I/O between executor messages, so that a pending Interrupt is received. */
const SOCKETS_FIRST = {
  get opened(): Promise<void> {
    return new Promise((resolve) => void setImmediate(resolve));
  },
};
