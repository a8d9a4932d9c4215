import { type Connection, createConnection } from "mysql2/promise";
import { type NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";
import { freePorts } from "../support/free_ports.ts";

/** A cluster whose nodes serve the MySQL protocol. */
export class MysqlCluster extends ProcessCluster {
  readonly #ports = new Map<NodeProcess, number>();

  static async of(count: number): Promise<MysqlCluster> {
    const cluster = new MysqlCluster(await Deno.makeTempDir({ prefix: "walraft-mysql-" }), []);
    for (let at = 0; at < count; at += 1) {
      const node = cluster.addNode();
      const port = freePorts(1);
      cluster.#ports.set(node, port);
      node.extra.push("--listen", `mysql=127.0.0.1:${port}`);
    }
    for (const node of cluster.nodes) node.start();
    await cluster.ready();
    return cluster;
  }

  portOf(node: NodeProcess): number {
    return this.#ports.get(node)!;
  }

  async connect(node: NodeProcess, database = "main"): Promise<Connection> {
    return await createConnection({
      port: this.portOf(node),
      user: "anyone",
      database,
      multipleStatements: true,
    });
  }
}
