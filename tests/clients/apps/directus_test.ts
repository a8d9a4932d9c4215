/** Installs Directus from npm, and runs `directus_steps.ts` with it. */
import { hasNode, installOnce } from "./node_program.ts";
import { canBeOffline, runOffline } from "./offline.ts";

/**
 * Install scripts are skipped, but `isolated-vm` is compiled because Directus cannot start without it. The
 * flags give the paths of Node's headers and libraries, which are in nonstandard locations if Node was built
 * with a shared libuv.
 */
const INSTALL = `
  npm init -y
  npm install --silent --no-audit --no-fund --legacy-peer-deps --ignore-scripts directus@12.4.0
  export npm_config_nodedir="$(node -p 'path.dirname(path.dirname(process.execPath))')"
  export CXXFLAGS="-I$npm_config_nodedir/include -g0" LDFLAGS="-L$npm_config_nodedir/lib"
  npm explore isolated-vm -- npm run rebuild`;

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
