/** Runs `walraft migrate` against simulated nodes. */
import { equal } from "node:assert/strict";
import { type MigrateRequest, runMigrate } from "../../net/cli/schema/run_migrate.ts";
import type { Client } from "../../net/client/mod.ts";
import { capturedContext } from "./captured_context.ts";
import { ClientCluster } from "./client_cluster.ts";

type Run = (request: Partial<MigrateRequest>) => Promise<{ code: number; out: string; err: string }>;

export interface MigrationScene extends Disposable {
  readonly client: Client;
  /** The directory of the migrations. */
  readonly path: string;
  write(files: Readonly<Record<string, string>>): void;
  /** Migrates `org-*` by default. */
  readonly run: Run;
  /** Like `run`, but fails if the command adds an entry to the Raft log of the client's cluster. */
  readonly runUnchanged: Run;
}

export function migrationScene(client: Client): MigrationScene {
  const path = Deno.makeTempDirSync({ prefix: "walraft-migrations-" });
  const run: Run = async (request) => {
    const context = { ...capturedContext(), client };
    const code = await runMigrate(
      { directory: path, databases: ["org-*"], concurrency: 1, ...request },
      context,
    );
    return { code, out: context.output.out, err: context.output.err };
  };
  const readIndex = async (): Promise<number> => (await client.database("main").query("SELECT 1")).index;
  return {
    client,
    path,
    run,
    write(files) {
      for (const [name, text] of Object.entries(files)) {
        Deno.mkdirSync(`${path}/${name}`.replace(/\/[^/]*$/, ""), { recursive: true });
        Deno.writeTextFileSync(`${path}/${name}`, text);
      }
    },
    async runUnchanged(request) {
      const before = await readIndex();
      const result = await run(request);
      equal(await readIndex(), before, "the command wrote");
      return result;
    },
    [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }),
  };
}

export function withMigrations(test: (scene: MigrationScene) => Promise<void>): Promise<void> {
  return ClientCluster.with(1, "CREATE TABLE t (a)", async ({ client }) => {
    using scene = migrationScene(client);
    await test(scene);
  });
}
