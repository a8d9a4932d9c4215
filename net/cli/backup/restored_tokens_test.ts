/** Tests that no way of restoring the settings database revives a token that the cluster has revoked. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { Tokens } from "../../server/access/tokens.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { copySettings } from "./archive/archived_settings.ts";
import { withTokenWarning } from "./restored_tokens.ts";

const MS = 10_000;
const TOKEN = { role: "admin", grants: [], expiresMs: undefined, note: "" } as const;

/** Starts a cluster, creates tokens, and saves the settings database. */
async function start(count: number) {
  const cluster = await NodeCluster.start(2, { retainMs: 600_000 });
  const node = cluster.node(2);
  const tokens = new Tokens(node, cluster.network.clock, new SeededRandom(1));
  const ids: string[] = [];
  while (ids.length < count) ids.push((await cluster.finish(tokens.create(TOKEN))).id);
  const { chunks, index } = await cluster.finish(node.backup(SETTINGS_DATABASE, MS));
  const file = await cluster.finish(Array.fromAsync(chunks));
  const upload = () => node.restore(SETTINGS_DATABASE, ReadableStream.from(file), MS);
  const listed = async () => (await cluster.finish(tokens.list())).map(({ id }) => id);
  return { cluster, tokens, ids, index, file, upload, listed };
}

Deno.test("a restore keeps the known revocations, and warns about tokens that the cluster does not know", async () => {
  const { cluster, tokens, ids: [revoked, kept], index, file, upload, listed } = await start(2);
  const { client } = new ClientCluster(cluster);
  const captured = capturedContext();
  const context: ClientContext = { ...captured, client };
  const settings = client.database(SETTINGS_DATABASE);
  const warnings = () => cluster.events.filter(({ name }) => name === "tokens_restored").length;
  await cluster.finish(tokens.revoke(revoked!));
  const directory = await Deno.makeTempDir();
  try {
    await Deno.writeFile(`${directory}/settings.db`, ReadableStream.from(file));
    const fromArchive = () => copySettings(`${directory}/settings.db`, "tokens", { replace: true }, context);
    for (const restore of [() => settings.restoreAsOf(index, { replace: true }), upload, fromArchive]) {
      await cluster.finish(withTokenWarning<unknown>(SETTINGS_DATABASE, context, restore));
      deepStrictEqual([await listed(), captured.output.err, warnings()], [[kept], "", 0]);
    }
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
  await rejects(cluster.finish(settings.rollback({ asOf: index })), /use a restore/);

  await cluster.finish(cluster.node(1).dropDatabase(SETTINGS_DATABASE, MS));
  await cluster.finish(withTokenWarning(SETTINGS_DATABASE, context, upload));
  match(captured.output.err, new RegExp(`^Warning: .*${revoked}`));
  strictEqual(warnings(), 1);
  await cluster.close();
});

Deno.test("a token that is revoked during a restore stays revoked", async () => {
  const { cluster, tokens, ids, upload, listed } = await start(20);
  const all: Promise<unknown>[] = [upload()];
  for (const id of ids) {
    all.push(tokens.revoke(id));
    await cluster.advance(10);
  }
  await cluster.finish(Promise.all(all));
  deepStrictEqual(await listed(), []);
  await cluster.close();
});
