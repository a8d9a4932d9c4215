/** Compares the nodes' data with the reference model while no request is in flight. */
import { fail, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { DATABASES } from "./crash_connection.ts";
import type { CrashModel, DatabaseContent } from "./crash_model.ts";
import { eventually, type NodeProcess, type ProcessCluster } from "./process_cluster.ts";

interface Backup {
  readonly index: number;
  readonly bytes: Uint8Array;
}

async function backupOf(node: NodeProcess, database: string): Promise<Backup> {
  const response = await fetch(`${node.url}/v1/databases/${database}/backup`);
  const bytes = new Uint8Array(await response.arrayBuffer());
  if (response.status !== 200) {
    throw new Error(`backup from ${node.name}: ${new TextDecoder().decode(bytes)}`);
  }
  return { index: Number(response.headers.get("walraft-index")), bytes };
}

/**
 * Returns one backup per node, all at the same log index. This may take several attempts, because a delayed
 * write can still commit between two backups.
 */
async function backupsAtOneIndex(cluster: ProcessCluster, database: string): Promise<Backup[]> {
  let backups: Backup[] = [];
  await eventually(`all nodes return a backup of ${database} at the same index`, async () => {
    backups = await Promise.all(cluster.nodes.map((node) => backupOf(node, database)));
    return new Set(backups.map(({ index }) => index)).size === 1;
  });
  return backups;
}

/** Reads a database file with native SQLite. */
function readContent(path: string): DatabaseContent {
  const native = new DatabaseSync(path, { readOnly: true });
  try {
    const [intact] = native.prepare("PRAGMA integrity_check").all();
    strictEqual(Object.values(intact ?? {})[0], "ok", `integrity of ${path}`);
    const rows = native.prepare('SELECT grp AS "group", place, value FROM item').all();
    const counters = native.prepare("SELECT name, n FROM counter").all();
    const total = native.prepare("SELECT sum(amount) AS total FROM account").get();
    return {
      rows: rows as unknown as DatabaseContent["rows"],
      counters: new Map(counters.map(({ name, n }) => [String(name), Number(n)])),
      accountsTotal: Number(total?.total),
    };
  } finally {
    native.close();
  }
}

/** Runs a query on the node itself, to exercise the node's read path and SQLite build. */
async function queryNode(node: NodeProcess, database: string, sql: string): Promise<unknown[][]> {
  const { status, body } = await node.request("POST", `/v1/databases/${database}/query`, { sql });
  if (status !== 200) fail(`${node.name}: ${sql}: ${JSON.stringify(body)}`);
  return body.rows;
}

/**
 * Checks every database against the model. All nodes must be running and ready.
 * @throws AssertionError that lists the discrepancies
 */
export async function checkCluster(cluster: ProcessCluster, model: CrashModel): Promise<void> {
  for (const database of DATABASES) {
    const backups = await backupsAtOneIndex(cluster, database);
    const [first, ...others] = backups as [Backup, ...Backup[]];
    const path = `${cluster.directory}/${database}.backup.db`;
    await Deno.writeFile(path, first.bytes);
    for (const [i, other] of others.entries()) {
      if (Buffer.compare(first.bytes, other.bytes) === 0) continue;
      await Deno.writeFile(`${cluster.directory}/${database}.backup-${i + 2}.db`, other.bytes);
      fail(
        `${database}: node-1 and node-${i + 2} differ at index ${first.index}; compare the saved backups`,
      );
    }
    const problems = model.compare(database, readContent(path));
    if (problems.length > 0) fail(problems.join("\n"));
    for (const node of cluster.nodes) {
      const [intact] = await queryNode(node, database, "PRAGMA integrity_check");
      strictEqual(intact?.[0], "ok", `${database} on ${node.name}: ${intact}`);
    }
  }
}
