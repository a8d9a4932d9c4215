/**
 * The script that `node_client_test.ts` runs as a child process. The node runs in the parent process, and
 * this script accesses it over stdin and stdout.
 */
import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import process from "node:process";
import { ProcessPipe } from "../../core/host/process_pipe.ts";
import { nodeOver } from "../../core/service/node_channel.ts";
import type { NodeService } from "../../core/service/node_service.ts";

const RESPONSE = { timeoutMs: 10_000, format: "json", rowShape: "arrays" } as const;

async function write(node: NodeService, sql: string): Promise<void> {
  await node.write({ ...RESPONSE, database: "main", kind: "execute", statements: [{ sql, parameters: [] }] });
}

async function read(node: NodeService, sql: string): Promise<string> {
  const query = { ...RESPONSE, database: "main", sql, parameters: [], level: "linearizable" } as const;
  return new TextDecoder().decode((await node.query(query)).fields.bytes);
}

const SCENARIOS: Readonly<Record<string, (node: NodeService) => Promise<unknown>>> = {
  async works(node) {
    await write(node, "CREATE TABLE t (a)");
    await Promise.all(Array.from({ length: 100 }, (_, i) => write(node, `INSERT INTO t VALUES (${i})`)));
    const transaction = await node.beginTransaction("main", { access: "deferred", timeoutMs: 1_000 });
    await transaction.run({ sql: "SELECT count(*) FROM t", parameters: [] }, RESPONSE);
    await transaction.run({ sql: "DELETE FROM t WHERE a > ?", parameters: [9] }, {
      ...RESPONSE,
      needsWriter: true,
    });
    await transaction.commit(1_000);
    match(await read(node, "SELECT count(*) FROM t"), /\[\[10\]\]/);

    const { bytes, chunks } = await node.backup("main", 1_000);
    const file = await Array.fromAsync(chunks);
    equal(file.reduce((sum, { length }) => sum + length, 0), bytes);
    await node.restore("copy", ReadableStream.from(file), 5_000);
    deepStrictEqual((await node.listDatabases()).map(({ name }) => name).sort(), ["copy", "main"]);

    const holder = await node.beginTransaction("main", { access: "write", timeoutMs: 1_000 });
    const signal = AbortSignal.timeout(100);
    const waiting = node.beginTransaction("main", { access: "write", timeoutMs: 10_000, signal });
    await rejects(waiting, { code: "cancelled" });
    await holder.rollback();
  },
  async dies(node) {
    const transaction = await node.beginTransaction("main", { access: "write", timeoutMs: 1_000 });
    await transaction.run(
      { sql: "INSERT INTO t VALUES ('lost')", parameters: [] },
      { ...RESPONSE, needsWriter: true },
    );
    Deno.kill(Deno.pid, "SIGKILL");
  },
  async outlives(node) {
    await write(node, "INSERT INTO t VALUES ('here')");
    const waiting = node.forward(1, { protocol: "never", body: new Uint8Array() }, 60_000);
    await rejects(waiting, { code: "commit_unknown" });
    await rejects(read(node, "SELECT 1"), { code: "stopping" });
  },
};

const pipe = new ProcessPipe(process.stdin, process.stdout);
await SCENARIOS[Deno.args[0] ?? ""]?.(await nodeOver(pipe));
// Exit explicitly, because stdin stays open for as long as the node runs.
Deno.exit();
