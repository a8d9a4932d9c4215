/** The browser and the clusters that the console tests share. Each starts when a test first needs it. */
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { connect } from "../../../net/client/mod.ts";
import { eventually, ProcessCluster } from "../../cluster/process_cluster.ts";
import { ConsoleBrowser } from "../console_browser.ts";

/** The admin token of the nodes that require a token. */
export const TOKEN = "of-the-first-admin-0123456789";

const started = new AsyncDisposableStack();
let browser: ConsoleBrowser | undefined;
let openCluster: ProcessCluster | undefined;
let tokenCluster: ProcessCluster | undefined;

Deno.test.afterEach(() => browser?.closePages());
Deno.test.afterAll(() => started.disposeAsync());

/** Returns the browser. The pages that a test opens are closed when the test ends. */
export async function sharedBrowser(): Promise<ConsoleBrowser> {
  return browser ??= started.use(await ConsoleBrowser.start());
}

/** Returns one node that needs no token and has no databases. */
export async function sharedNode(): Promise<ProcessCluster> {
  openCluster ??= started.use(await ProcessCluster.start(1, ["--exit-with-parent"]));
  await reset(openCluster, {});
  return openCluster;
}

/** Returns three running nodes that retain history, accept only `TOKEN` and have no databases. */
export async function sharedCluster(): Promise<ProcessCluster> {
  const options = ["--exit-with-parent", "--token", TOKEN, "--retain", "1h"];
  tokenCluster ??= started.use(await ProcessCluster.start(3, options));
  await reset(tokenCluster, { token: TOKEN });
  return tokenCluster;
}

/** Undoes the effects of the previous test, even if it failed. */
async function reset(cluster: ProcessCluster, options: { token?: string }): Promise<void> {
  for (const node of cluster.nodes) if (!node.isRunning) node.start();
  await cluster.ready();
  const client = connect((await cluster.leader()).url, options);
  const names = (await client.databases()).map(({ name }) => name);
  for (const name of names) if (name !== SETTINGS_DATABASE) await client.dropDatabase(name);
  if (names.includes(SETTINGS_DATABASE)) {
    // This also removes tokens and quotas. It is rejected until the leader has unlisted the dropped databases.
    await eventually(
      "the settings are dropped",
      () => client.dropDatabase(SETTINGS_DATABASE).then(() => true),
    );
  }
  client.close();
  // The console lists databases with a stale read.
  for (const node of cluster.nodes) {
    await eventually(`${node.name} has no databases`, async () => {
      return (await node.request("GET", "/v1/databases?level=stale")).body.databases.length === 0;
    });
  }
}
