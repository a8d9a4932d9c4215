import { connect, type Database } from "../../client/mod.ts";
import { outgoingFetch } from "../../common/fetch/proxy_bypass.ts";
import { sleep } from "../cluster/development_cluster.ts";

/** The pause between rounds. The load is enough to show in charts without straining a laptop. */
const PAUSE_MS = 200;
/** Caps the table size, because the demo may run for weeks. */
const VISITS_MAX = 10_000;

/**
 * Sends one write, and one read per node, in a loop until the signal is aborted. The clients retry any
 * request that fails because a node was killed.
 */
export async function runSteadyLoad(
  urls: readonly string[],
  database: string,
  signal: AbortSignal,
): Promise<void> {
  const nodes = urls.map((url) => connect(url, { fetch: outgoingFetch }).database(database));
  while (!signal.aborted) {
    // Ignore errors, because the user may kill a majority of the nodes to see what happens.
    await Promise.all([write(nodes, signal), ...nodes.map((node) => read(node, signal))]).catch(() => {});
    await sleep(PAUSE_MS, signal);
  }
}

async function write(nodes: readonly Database[], signal: AbortSignal): Promise<void> {
  const node = nodes[Math.floor(Math.random() * nodes.length)] as Database;
  await node.batch([
    "INSERT INTO visit (city) SELECT name FROM city WHERE id >= abs(random() % 12000000) ORDER BY id LIMIT 1",
    { sql: "DELETE FROM visit WHERE id <= (SELECT max(id) FROM visit) - ?", params: [VISITS_MAX] },
  ], { signal });
}

async function read(node: Database, signal: AbortSignal): Promise<void> {
  await node.query("SELECT city, at FROM visit ORDER BY id DESC LIMIT 10", [], { signal });
}
