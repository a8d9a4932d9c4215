import assert from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { ROUTES } from "../api/routes.ts";
import { allowedMethods, matchRoute } from "./router.ts";

function codeOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    assert(error instanceof NodeError);
    return error.code;
  }
  return "none";
}

Deno.test("every route matches its own method and path, and GET routes also match HEAD", () => {
  for (const route of ROUTES) {
    let count = 0;
    const path = route.path.replace(/\{[a-z]+\}/g, () => `x${++count}`);
    const match = matchRoute(route.method, path);
    assert.equal(match.route.id, route.id);
    assert.equal(match.variable, route.path.includes("{") ? "x1" : "");
    assert.equal(match.inner, ["", "", "x2", "x2/x3"][count]);
    if (route.method === "GET") assert.equal(matchRoute("HEAD", path).route.id, route.id);
  }
});

Deno.test("the variable segment is percent-decoded after the path is split", () => {
  assert.equal(matchRoute("GET", "/v1/databases/a%2Fb").variable, "a/b");
  assert.equal(matchRoute("GET", "/v1/databases/%C3%A9").variable, "é");
  assert.equal(codeOf(() => matchRoute("GET", "/v1/databases/%zz")), "bad_request");
});

Deno.test("near-miss paths are not found", () => {
  for (
    const path of [
      "/v1",
      "/v1/",
      "/v1/databases//",
      "/v1/databases//query",
      "/v1/databases/x/y/query",
      "/v1/databases/*/query/x",
      "/v1/databases/x/activity/1/2",
      "/v1/databases/*/activity/*//",
      "//livez",
      "/V1/databases",
    ]
  ) {
    assert.equal(codeOf(() => matchRoute("GET", path)), "not_found", path);
    assert.deepEqual(allowedMethods(path), []);
  }
});

Deno.test("a trailing slash is ignored, except on DELETE", () => {
  for (const path of ["/livez", "/v1/databases", "/v1/databases/x", "/v1/databases/x/activity"]) {
    assert.deepEqual(matchRoute("GET", `${path}/`), matchRoute("GET", path));
    assert.equal(codeOf(() => matchRoute("DELETE", `${path}/`)), "not_found", path);
  }
});

Deno.test("an unsupported method on a known path reports the allowed methods", () => {
  assert.equal(codeOf(() => matchRoute("PATCH", "/v1/databases/x")), "method_not_allowed");
  assert.equal(codeOf(() => matchRoute("get", "/livez")), "method_not_allowed");
  assert.deepEqual(allowedMethods("/v1/databases/x").sort(), ["DELETE", "GET", "HEAD", "PUT"]);
  assert.deepEqual(allowedMethods("/v1/databases/x/query"), ["POST"]);
});
