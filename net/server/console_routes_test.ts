import { deepEqual, equal, match, notEqual } from "node:assert/strict";
import { gunzipSync } from "node:zlib";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import type { HttpResponse } from "./http/http_message.ts";
import { ConsolePages } from "./console_routes.ts";

const pages = new ConsolePages({
  random: new SeededRandom(1),
  origins: () => ["http://127.0.0.1:4002", "http://[::1]:4002"],
});
const get = async (path: string, headers: Record<string, string> = {}, method = "GET") =>
  await pages.serve({ method, path, headers: new Map(Object.entries(headers)) });
const header = (response: HttpResponse | undefined, name: string) =>
  response?.headers.find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2);

Deno.test("ConsolePages serves a page that may only load its own files and call cluster nodes", async () => {
  const [first, second] = await Promise.all([get("/console/"), get("/console/")]);
  const policyOf = (page?: HttpResponse) =>
    page?.headers.find((line) => line.startsWith("content-security-policy: ")) ?? "";
  match(policyOf(first), /default-src 'none'; script-src 'self'; /);
  match(policyOf(first), /connect-src 'self' http:\/\/127\.0\.0\.1:4002;/);
  notEqual(policyOf(first), policyOf(second), "each page has a fresh nonce");
});

Deno.test("ConsolePages bundles its assets from source and ignores other paths", async () => {
  const script = await get("/console/console.js", { "accept-encoding": "gzip, br" });
  const [gzipped] = script?.body as readonly [Uint8Array];
  match(gunzipSync(gzipped).toString(), /walraft/);
  const style = await get("/console/console.css");
  match(new TextDecoder().decode((style?.body as readonly [Uint8Array])[0]), /--ground:/);
  equal((await get("/console/other"))?.status, 404);
  deepEqual(await Promise.all([get("/v1/databases"), get("/console/", {}, "POST")]), [undefined, undefined]);
});

Deno.test("ConsolePages honors accept-encoding and if-none-match", async () => {
  const encodings = ["gzip", "br, GZIP;q=0.5", "gzip;q=0", "identity", ""];
  const responses = await Promise.all(
    encodings.map((names) => get("/console/console.css", { "accept-encoding": names })),
  );
  deepEqual(responses.map((result) => header(result, "content-encoding")), [
    "gzip",
    "gzip",
    undefined,
    undefined,
    undefined,
  ]);
  const tag = header(responses[0], "etag") ?? "";
  const statusOf = async (known: string) =>
    (await get("/console/console.css", { "if-none-match": known }))?.status;
  deepEqual([await statusOf(tag), await statusOf('W/"other"')], [304, 200]);
});

Deno.test("ConsolePages redirects browsers, but not other clients, from / to the console", async () => {
  const visit = await get("/", { accept: "text/html,application/xhtml+xml,*/*;q=0.8" });
  deepEqual([visit?.status, header(visit, "location")], [302, "/console/"]);
  for (const accept of ["*/*", "application/json"]) equal(await get("/", { accept }), undefined, accept);
  equal(await get("/"), undefined);
});
