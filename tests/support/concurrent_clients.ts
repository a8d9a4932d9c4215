/** Runs a test of concurrent transactions with three sessions, first at the leader and then at a follower. */
import type { SqlParameters } from "../../core/sql/values.ts";
import { statementsOf } from "../../core/sql_text/statements.ts";
import { ClientMemory } from "../../net/server/sessions/client_memory.ts";
import { Session } from "../../net/server/sessions/session.ts";
import { NodeCluster } from "./node_cluster.ts";

export const CONFLICT = { code: "transaction_conflict" };
export const SCHEMA = `
  PRAGMA concurrent_transactions = ON;
  CREATE TABLE stock (id INTEGER PRIMARY KEY, n INTEGER CHECK (n >= 0));
  INSERT INTO stock VALUES (1, 10), (2, 10), (3, 1);
  CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, at DEFAULT CURRENT_TIMESTAMP);
  CREATE TABLE lines (order_id REFERENCES orders ON DELETE CASCADE, item)`;

export class Client {
  readonly session: Session;

  constructor(readonly cluster: NodeCluster, id: number) {
    this.session = new Session(cluster.node(id), "main", { ...new ClientMemory(), format: "json" });
  }

  /** Returns the rows of the last statement, without advancing the clock. */
  async send(sql: string, parameters: SqlParameters = []) {
    let rows: unknown[][] | undefined;
    for (const statement of statementsOf(sql)) {
      const fields = await this.session.run(statement, statement.parameterCount > 0 ? parameters : []);
      rows = fields && JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).rows;
    }
    return rows;
  }

  run(sql: string, parameters?: SqlParameters) {
    return this.cluster.finish(this.send(sql, parameters));
  }

  async lockingRead(sql: string, noWait = false) {
    const signal = new AbortController().signal;
    await this.session.lock({ timeoutMs: 10_000, noWait, isRowLock: true, signal });
    return await this.send(sql);
  }
}

export function test(
  name: string,
  body: (clients: [Client, Client, Client], cluster: NodeCluster, id: number) => Promise<void>,
) {
  Deno.test(`concurrent transactions: ${name}`, async () => {
    const cluster = await NodeCluster.start(2);
    for (const id of [1, 2]) {
      const clients = Array.from({ length: 3 }, () => new Client(cluster, id)) as [Client, Client, Client];
      await new Client(cluster, id).run(SCHEMA);
      await body(clients, cluster, id);
      for (const { session } of clients) await cluster.finish(session.close());
      if (id === 1) await cluster.finish(cluster.node(id).dropDatabase("main", 10_000));
    }
    await cluster.close();
  });
}

export const countsOf = (cluster: NodeCluster) => cluster.leader!.node.member.group.writes.concurrent.counts;
