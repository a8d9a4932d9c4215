import { connect, type Database } from "../../client/mod.ts";
import { fetchFrom } from "../../embedded/app_fetch.ts";
import { startNode } from "../../node/start_node.ts";
import type { CommandContext } from "../command.ts";
import { serveOptionsOf } from "../../options/node/read_serve_options.ts";
import { readMigrationFiles } from "../schema/migration_files.ts";
import { applyPlan, planMigrations } from "../schema/migration_plan.ts";

/** Applies migrations on a private node, exactly as `walraft migrate` would, and deletes the node after `use`. */
export async function withMigratedDatabase<T>(
  path: string,
  database: string,
  { entry, output, signal }: CommandContext,
  use: (db: Database) => Promise<T>,
): Promise<T> {
  const onNote = (note: string): void => output.stderr(`${note}\n`);
  const files = await readMigrationFiles(path, (name, reason) => onNote(`Skipped ${name}: ${reason}`));
  await using resources = new AsyncDisposableStack();
  const data = await Deno.makeTempDir({ prefix: "walraft-types-" });
  resources.defer(() => Deno.remove(data, { recursive: true }));
  // The secrets keep other local users away from the node's ports.
  const token = crypto.randomUUID();
  const settings = {
    data,
    token,
    http: "127.0.0.1:0",
    raft: "127.0.0.1:0",
    "cluster-secret": crypto.randomUUID(),
  };
  const node = await startNode(entry, serveOptionsOf({ ...settings, bootstrap: true, "log-level": "error" }));
  resources.defer(() => node.stop());
  const db = connect("http://localhost", { database, discover: false, fetch: fetchFrom(node.app) });
  const options = { call: { signal }, mustExist: false, onNote };
  await applyPlan(db, await planMigrations(db, files, options), options, () => {});
  return await use(db);
}
