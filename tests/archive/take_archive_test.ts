/**
 * Tests `take-archive`. A copy of a node starts from a copied data directory and writes to the node's
 * archive. The original node then reclaims the archive.
 */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { cpSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { runCommandLine } from "../../net/cli/command_line.ts";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { capturedContext } from "../support/captured_context.ts";
import { isLitestreamMissing, litestream } from "../support/litestream.ts";
import { addItem, archived, clientOf, storeAt, temporaryDirectory } from "./restore_command.ts";

async function run(cluster: ProcessCluster, command: string): Promise<string> {
  const context = capturedContext({});
  strictEqual(
    await runCommandLine([command, "--url", cluster.nodes[0]!.url], context),
    0,
    context.output.err,
  );
  return context.output.out;
}

Deno.test({
  name:
    "take-archive resumes archiving after a copy wrote first, and litestream restores the original's rows",
  ignore: isLitestreamMissing,
  async fn() {
    using archive = temporaryDirectory();
    const store = storeAt(archive.path);
    await using cluster = await ProcessCluster.start(1, ["--archive", archive.path, "--archive-every", "1s"]);
    const node = cluster.nodes[0]!;
    const original = `${node.dataDirectory}-original`;
    await addItem(clientOf(cluster), "shop", "both");
    match(await run(cluster, "take-archive"), /already archiving to .*\. Nothing was changed/);
    await node.stop();

    Deno.renameSync(node.dataDirectory, original);
    cpSync(original, node.dataDirectory, { recursive: true });
    node.start();
    await cluster.ready();
    await addItem(clientOf(cluster), "shop", "copy");
    await archived(clientOf(cluster), store);
    await node.stop();

    Deno.removeSync(node.dataDirectory, { recursive: true });
    Deno.renameSync(original, node.dataDirectory);
    node.start();
    await cluster.ready();
    await addItem(clientOf(cluster), "shop", "original");
    await eventually(
      "status names the command",
      async () => /take-archive/.test(await run(cluster, "status")),
    );
    match(await run(cluster, "status"), /^archive \S+ {2}not archiving/m);
    match(await run(cluster, "take-archive"), /This cluster now owns/);
    await eventually(
      "the archive has caught up",
      async () => /^archive \S+ {2}up to date/m.test(await run(cluster, "status")),
    );

    const path = `${cluster.directory}/shop.db`;
    await litestream(["restore", "-o", path, `file://${archive.path}/shop`]);
    using restored = new DatabaseSync(path);
    deepStrictEqual(restored.prepare("SELECT value FROM item").all().map(({ value }) => value), [
      "both",
      "original",
    ]);
  },
});
