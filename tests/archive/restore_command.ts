/** Helpers for tests that run `walraft restore` on an archive. */
import { findNewest } from "../../core/archive/write/newest_file.ts";
import type { ObjectStore } from "../../core/archive/object_store.ts";
import { clusterHashOf } from "../../core/archive/owners.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { SystemRandom } from "../../core/host/system_random.ts";
import { openStore } from "../../net/common/object_stores/open_store.ts";
import { runCommandLine } from "../../net/cli/command_line.ts";
import { type Client, connect } from "../../net/client/client.ts";
import { eventually, type ProcessCluster } from "../cluster/process_cluster.ts";
import { capturedContext } from "../support/captured_context.ts";

type Environment = Readonly<Record<string, string>>;

export interface Ended {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** @param stopAt if the output matches this pattern, Ctrl-C is simulated */
export async function restore(
  cluster: ProcessCluster,
  words: readonly string[],
  environment: Environment = {},
  stopAt?: RegExp,
): Promise<Ended> {
  const context = capturedContext({ environment });
  if (stopAt !== undefined) void context.output.printed(stopAt).then(context.interrupt);
  const code = await runCommandLine(
    ["restore", "--url", cluster.running.map(({ url }) => url).join(), ...words],
    context,
  );
  return { code, out: context.output.out, err: context.output.err };
}

export function clientOf(cluster: ProcessCluster, token?: string): Client {
  return connect(cluster.running.map(({ url }) => url), token === undefined ? {} : { token });
}

export function storeAt(url: string, environment: Environment = {}): ObjectStore {
  const deps = { clock: new SystemClock(), random: new SystemRandom() };
  return openStore(url, deps, { variable: (name) => environment[name], readFile: () => undefined });
}

/** Waits until the cluster's current state is archived. */
export async function archived(client: Client, store: ObjectStore): Promise<void> {
  const clusterHash = clusterHashOf((await client.cluster()).clusterId);
  for (const { name, index, pages } of await client.databases()) {
    await eventually(`${name} is archived`, async () => {
      const { header } = await findNewest(store, name);
      return pages === 0 || header?.clusterHash === clusterHash && header.index >= index;
    });
  }
}

/** Lists all object names, so that tests can check that nothing was written. */
export async function namesIn(store: ObjectStore): Promise<string[]> {
  return (await Array.fromAsync(store.list(""))).map(({ name }) => name);
}

/** Returns the values in the `item` table, in insertion order. */
export async function items(client: Client, database: string): Promise<unknown[]> {
  const { rows } = await client.database(database).query<{ value: unknown }>("SELECT value FROM item");
  return rows.map(({ value }) => value);
}

export async function addItem(client: Client, database: string, value: string): Promise<void> {
  await client.database(database).batch([
    { sql: "CREATE TABLE IF NOT EXISTS item (value)" },
    { sql: "INSERT INTO item VALUES (?)", params: [value] },
  ]);
}

export function temporaryDirectory(): { readonly path: string } & Disposable {
  const path = Deno.makeTempDirSync({ prefix: "walraft-archive-" });
  return { path, [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }) };
}
