import { type Connection, createConnection } from "mysql2/promise";
import type { NodeProcess } from "../cluster/process_cluster.ts";

export function connectMysql(node: NodeProcess, database = "main"): Promise<Connection> {
  return createConnection({ port: node.protocolPort, user: "anyone", database, multipleStatements: true });
}
