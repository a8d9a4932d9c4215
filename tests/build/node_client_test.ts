/** Runs `node_client/transports.mjs` with the installed package, because the pool transport needs Node.js. */
import { isNodeMissing, nodeProject, run } from "./node_project.ts";

for (const node of ["node", "node-newest"] as const) {
  Deno.test(
    `both transports handle faults, proxies, mocks and tracing alike (${node})`,
    { ignore: await isNodeMissing(node) },
    async () => await run(await nodeProject(), node, "transports.mjs"),
  );
}
