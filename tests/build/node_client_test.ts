/** Runs programs of `node_client/` with the installed package, for the parts that depend on Node.js. */
import { isNodeMissing, nodeProject, run } from "./node_project.ts";

const ignore = await isNodeMissing();

Deno.test("both transports handle faults, proxies, mocks and tracing alike", { ignore }, async () => {
  await run(await nodeProject(), "node", "transports.mjs");
});

Deno.test("local() runs a node's code", { ignore }, async () => {
  await run(await nodeProject(), "node", "local.mjs");
});
