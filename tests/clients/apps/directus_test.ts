/** Installs Directus from npm, and runs `directus_steps.ts` with it. */
import { hasNode, installOnce } from "./node_program.ts";
import { canBeOffline, runOffline } from "./offline.ts";

/**
 * Directus pins an `isolated-vm` that does not support Node.js 26. The override has prebuilt binaries. Some npm
 * mirrors lack its version of `@directus/app`, the web interface. This test calls only the API.
 */
const INSTALL = `
  npm init -y
  npm pkg set overrides.isolated-vm=7.0.3 overrides.@directus/app=18.0.0
  npm install --silent --no-audit --no-fund --legacy-peer-deps --ignore-scripts directus@12.4.1`;

Deno.test({
  name: "Directus",
  // Without a license, Directus sends a usage report at startup regardless of the TELEMETRY setting, so the
  // test must run offline.
  ignore: !await hasNode() || !await canBeOffline(),
  fn: async () => {
    await installOnce("directus", INSTALL);
    await runOffline("./directus_steps.ts");
  },
});
