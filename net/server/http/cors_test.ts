import assert from "node:assert/strict";
import { options } from "../../../tests/support/parsed_line.ts";
import { SERVE } from "../../cli/node/serve.ts";
import { CrossOrigin, reportIgnoredOrigins } from "./cors.ts";
import type { HttpRequest } from "./http_message.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { appFixture, request } from "../../../tests/support/http_fixture.ts";
import { storeSettings } from "../../../tests/support/old_settings.ts";
import { openAccess } from "../../../tests/support/open_access.ts";

const IGNORED = ["https://*", "https://*.test", "https://*shop.example"];
const { corsOrigin } = options(
  SERVE,
  `serve --data d --cors-origin ${["capacitor://localhost", "https://*.app.example", ...IGNORED]}`,
);

function preflight(origin: string): string | undefined {
  const headers: HttpRequest["headers"] = new Map([
    ["origin", origin],
    ["access-control-request-method", "POST"],
    ["access-control-request-headers", "baggage,traceparent"],
  ]);
  return new CrossOrigin(corsOrigin).preflight({ method: "OPTIONS", headers } as HttpRequest)?.headers.join(
    "\n",
  );
}

Deno.test("CrossOrigin allows the requested headers for custom schemes and subdomains", () => {
  for (const origin of ["capacitor://localhost", "https://pr-7.app.example", "https://a.b.app.example"]) {
    assert.match(preflight(origin) ?? "", /allow-headers: authorization, .*, baggage,traceparent$/m, origin);
  }
});

Deno.test("CrossOrigin rejects similar origins, and overly broad patterns are reported", () => {
  const hosts = ["app.example", "myapp.example", "a.app.example.test", "a.app.example:81", "myshop.example"];
  for (const origin of ["null", "http://a.app.example", ...hosts.map((host) => `https://${host}`)]) {
    assert.equal(preflight(origin), undefined, origin);
  }
  const reported: unknown[] = [];
  reportIgnoredOrigins(corsOrigin, { event: (_, { origin }) => reported.push(origin) });
  assert.deepEqual(reported, IGNORED);
});

Deno.test("an upgraded cluster allows subdomains only after its settings are converted", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ cluster }) => {
    const { app } = appFixture({
      access: openAccess(cluster.node(1), cluster.network.clock),
      corsOrigins: corsOrigin,
    });
    for (const release of ["0.4", "0.5"] as const) {
      await cluster.finish(storeSettings(cluster.node(1), "*", { release }));
      const { headers } = await cluster.finish(
        app(request({ target: "/livez", headers: { origin: "https://a.app.example" } })),
      );
      assert.equal(headers.join().includes("allow-origin"), release === "0.5");
    }
  }));
