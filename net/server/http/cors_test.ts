import assert from "node:assert/strict";
import { options } from "../../../tests/support/parsed_line.ts";
import { SERVE } from "../../cli/node/serve.ts";
import { CrossOrigin, reportIgnoredOrigins } from "./cors.ts";
import type { HttpRequest } from "./http_message.ts";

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
