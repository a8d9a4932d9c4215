import assert from "node:assert/strict";
import { appFixture, send } from "../../../tests/support/http_fixture.ts";

Deno.test("errors for unrecognized requests name the part", async () => {
  const cases = [
    [{ method: "GET", target: "/v1/nonsense" }, "not_found", "route", /^There is no \/v1\//],
    [
      { target: "/v1/databases/main/query", body: '{"sql":"x","extra":1}' },
      "bad_request",
      "field",
      /^Unknown field/,
    ],
    [
      { method: "GET", target: "/v1/databases?extra=1" },
      "bad_request",
      "query_parameter",
      /"extra" is not known/,
    ],
    [
      { target: "/v1/databases/main/query?limit=1", body: '{"sql":"x"}' },
      "bad_request",
      "query_parameter",
      /"limit" is not known/,
    ],
  ] as const;
  for (const [request, code, unrecognized, phrase] of cases) {
    const { error } = JSON.parse((await send(appFixture(), request)).text);
    assert.deepEqual([error.code, error.unrecognized], [code, unrecognized]);
    assert.match(error.message, phrase);
  }
});
