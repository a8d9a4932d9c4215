/**
 * Lends running clusters to tests that need only a healthy one. `tiers/tiers.ts` lists the files that do so, and the
 * runner loads them in one process.
 */
import { Client } from "../../net/client/client.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";

/** A cluster whose disposal removes a test's databases and files, and leaves the nodes running. */
class SharedCluster extends ProcessCluster {
  override async [Symbol.asyncDispose](): Promise<void> {
    const client = new Client(this.nodes.map(({ url }) => url));
    // `_walraft` can be dropped only after the leader has noticed that the databases with procedures are gone.
    await eventually("the databases to be dropped", async () => {
      const drops = (await client.databases()).map(({ name }) => client.dropDatabase(name));
      return (await Promise.allSettled(drops)).every(({ status }) => status === "fulfilled");
    });
    for (const { name } of [...Deno.readDirSync(this.directory)]) {
      if (this.nodes.every((node) => node.name !== name)) {
        await Deno.remove(`${this.directory}/${name}`, { recursive: true });
      }
    }
  }

  stop(): Promise<void> {
    return super[Symbol.asyncDispose]();
  }
}

const clusters = new Map<number, SharedCluster>();

Deno.test.afterAll(async () => {
  for (const cluster of clusters.values()) await cluster.stop();
});

/** Returns a cluster without databases that also serves MySQL. The test must not stop or reconfigure its nodes. */
export async function sharedCluster(size: 1 | 3): Promise<ProcessCluster> {
  if (!clusters.has(size)) clusters.set(size, await SharedCluster.serving("mysql", size) as SharedCluster);
  return clusters.get(size)!;
}
