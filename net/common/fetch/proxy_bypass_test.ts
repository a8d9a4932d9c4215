import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { PERMISSIONS } from "../../cli/self_command.ts";

Deno.test("only requests to other machines use HTTP_PROXY", async () => {
  // The server is both the proxy and the origin. A request to a proxy has an absolute URL as its target.
  const targets: unknown[] = [];
  await using server = createServer(({ url }, response) => response.end(String(targets.push(url))));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const program = `import * as bypass from "${import.meta.resolve("./proxy_bypass.ts")}";
    await fetch("http://127.0.0.1:${port}/direct", { client: bypass.directClient() });
    for (const send of [bypass.outgoingFetch, bypass.createFetch({ caCerts: [] })]) {
      for (const host of ["127.0.0.1", "localhost", "remote.invalid"]) await send("http://" + host + ":${port}", {});
    }`;
  const proxy = `http://127.0.0.1:${port}`;
  const { stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", ...PERMISSIONS, `data:text/javascript,${encodeURIComponent(program)}`],
    env: { HTTP_PROXY: proxy, http_proxy: proxy, NO_PROXY: "", no_proxy: "" },
  }).output();
  assert.equal(new TextDecoder().decode(stderr), "");
  const each = ["/", "/", `http://remote.invalid:${port}/`];
  assert.deepEqual(targets, ["/direct", ...each, ...each]);
});
