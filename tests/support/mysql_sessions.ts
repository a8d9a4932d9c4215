import { deepStrictEqual, fail } from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { NodeId } from "../../core/base/ids.ts";
import { replacing } from "../../core/base/replacing.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import { ADMIN } from "../../net/common/principal.ts";
import { Accounts } from "../../net/protocols/mysql/accounts.ts";
import { Commands, type CommandsDeps } from "../../net/protocols/mysql/commands.ts";
import { HEAD_BYTES } from "../../net/protocols/mysql/packets/packet_writer.ts";
import { PayloadReader } from "../../net/protocols/mysql/packets/payload_reader.ts";
import { Capability, Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { Reply } from "../../net/protocols/mysql/packets/reply.ts";
import { NULL_VALUE } from "../../net/protocols/mysql/packets/result_writer.ts";
import { NamedLocks } from "../../net/protocols/mysql/locks/named_locks.ts";
import { ReadLocks } from "../../net/protocols/mysql/locks/read_locks.ts";
import { ClientMemory } from "../../net/server/sessions/client_memory.ts";
import { NodeCluster, type NodeTuning } from "./node_cluster.ts";
import { openAccess } from "./open_access.ts";
import { SeededRandom } from "./seeded_random.ts";

/** An error number, `ok`, or rows such as `1,a|2,NULL`. */
type Outcome = number | string;

/** MySQL connections to a `NodeCluster`, without sockets. Database `main` has a table `t (id, n)` with the row (1, 10). */
export class MysqlSessions implements AsyncDisposable {
  readonly cluster: NodeCluster;
  /** Replaces methods of every node, as the connections see them. */
  readonly faults: Partial<NodeService> = {};
  readonly #locks = new Map<NodeId, Pick<CommandsDeps, "locks" | "readLocks">>();
  #lastId = 0;

  constructor(cluster: NodeCluster) {
    this.cluster = cluster;
  }

  static async start(size = 1, tuning: NodeTuning = {}): Promise<MysqlSessions> {
    const sessions = new MysqlSessions(await NodeCluster.start(size, tuning));
    await sessions.createDatabase("main");
    return sessions;
  }

  /** Creates a database with the same table as `main`. */
  async createDatabase(name: string): Promise<void> {
    await this.connect().run(
      `CREATE DATABASE IF NOT EXISTS ${name}`,
      `CREATE TABLE ${name}.t (id INT PRIMARY KEY AUTO_INCREMENT, n INT)`,
      `INSERT INTO ${name}.t VALUES (1, 10)`,
    );
  }

  connect(id: NodeId = 1, deps: Partial<CommandsDeps> = {}): MysqlSession {
    const node = replacing<NodeService>(this.cluster.node(id), this.faults);
    const { clock } = this.cluster.network;
    const { principal = ADMIN } = deps;
    const access = openAccess(node, clock);
    const random = new SeededRandom(id);
    const locks = this.#locks.get(id) ??
      {
        locks: new NamedLocks({ node, clock, random, onLost: () => {} }),
        readLocks: new ReadLocks({ node, clock, random }),
      };
    this.#locks.set(id, locks);
    const capabilities = Capability.multiStatements;
    const commands = new Commands({
      node,
      clock,
      principal,
      accounts: new Accounts(access, principal, "admin"),
      compatibility: access.compatibility,
      connectionId: ++this.#lastId,
      countsFound: false,
      createDatabases: true,
      snapshotIsolation: true,
      kill: () => Promise.resolve(false),
      login: { capabilities, user: "admin", token: new Uint8Array(), database: "", plugin: "" },
      memory: new ClientMemory(),
      ...locks,
      ...deps,
    });
    return new MysqlSession(this.cluster, commands);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.close();
  }
}

export class MysqlSession {
  readonly commands: Commands;
  /** The last error message. */
  message = "";
  /** The number of warnings that the last response announced. */
  warningCount = 0;
  readonly #cluster: NodeCluster;

  constructor(cluster: NodeCluster, commands: Commands) {
    this.#cluster = cluster;
    this.commands = commands;
  }

  /** Sends a command without advancing the clock. Returns the outcome of its last statement. */
  async send(
    sql: string,
    command: number = Command.query,
    signal = new AbortController().signal,
  ): Promise<Outcome> {
    const chunks: Uint8Array[] = [];
    const reply = new Reply((bytes) => Promise.resolve(void chunks.push(Buffer.from(bytes))), 0);
    try {
      await this.commands.handle(Buffer.concat([Buffer.of(command), Buffer.from(sql)]), reply, signal);
    } catch (error) {
      const { number, message } = this.commands.failureOf(error);
      this.message = message;
      return number;
    }
    const payloads = payloadsOf(Buffer.concat(chunks));
    let outcome = "ok";
    while (command === Command.query && payloads.length > 0) outcome = this.#takeResult(payloads);
    return outcome;
  }

  query(sql: string, command?: number): Promise<Outcome> {
    return this.#cluster.finish(this.send(sql, command));
  }

  async run(...statements: readonly string[]): Promise<void> {
    for (const sql of statements) {
      if (typeof await this.query(sql) === "number") fail(`${sql}: ${this.message}`);
    }
  }

  async expect(sql: string, expected: Outcome, warningCount?: number): Promise<void> {
    const outcome = await this.query(sql);
    deepStrictEqual(outcome, expected, `${sql}: expected ${expected}, got ${outcome} (${this.message})`);
    if (warningCount !== undefined) deepStrictEqual([sql, this.warningCount], [sql, warningCount]);
  }

  close(): Promise<void> {
    return this.#cluster.finish(this.commands.close());
  }

  #takeResult(payloads: Buffer[]): string {
    const first = payloads.shift()!;
    const columnCount = first[0]!;
    if (columnCount === 0) {
      this.warningCount = first.readUInt16LE(first.length - 2);
      return "ok";
    }
    payloads.splice(0, columnCount + 1);
    const rows = payloads.splice(0, payloads.findIndex((payload) => payload[0] === 0xfe));
    this.warningCount = payloads.shift()!.readUInt16LE(1);
    return rows.map((row) => rowText(new PayloadReader(row), columnCount)).join("|");
  }
}

function payloadsOf(bytes: Buffer): Buffer[] {
  const payloads: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += HEAD_BYTES + payloads.at(-1)!.length) {
    payloads.push(bytes.subarray(at + HEAD_BYTES, at + HEAD_BYTES + bytes.readUIntLE(at, 3)));
  }
  return payloads;
}

function rowText(reader: PayloadReader, length: number): string {
  return Array.from({ length }, () => {
    if (reader.u8() === NULL_VALUE) return "NULL";
    reader.back(1);
    return Buffer.from(reader.counted()).toString();
  }).join();
}
