import { deepStrictEqual, match, ok } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { type LineRequest, readRequest } from "./request.ts";
import { RequestReader } from "./request_reader.ts";

function parse(text: string): LineRequest {
  const reader = new RequestReader();
  reader.push(new TextEncoder().encode(text));
  const found = reader.next();
  ok(found !== undefined, "the request is complete");
  return readRequest(found);
}

Deno.test("readRequest() parses headers, JSON parameters and SQL in the body", () => {
  const full = parse(
    'Query: SELECT ?1, ?2, ?3\nParams: [9007199254740993, {"base64":"AAE="}, 3.0]\nDatabase: shop\nFormat: json\n' +
      "commitCount: 12\nTimeout: 500\nIdempotency-Key: a b\n\n",
  );
  deepStrictEqual(full, {
    database: "shop",
    statements: [{
      sql: "SELECT ?1, ?2, ?3",
      parameters: [9007199254740993n, new Uint8Array([0, 1]), { real: 3 }],
    }],
    kind: "query",
    format: "json",
    commitCount: 12,
    idempotencyKey: "a b",
    timeoutMs: 500,
  });
  const short = parse("Query\nContent-Length: 26\n\nDELETE FROM a; SELECT ';'; ");
  deepStrictEqual(short, {
    database: "main",
    statements: ["DELETE FROM a", "SELECT ';'"].map((sql) => ({ sql, parameters: [] })),
    kind: "write",
    format: "table",
    commitCount: undefined,
    idempotencyKey: undefined,
    timeoutMs: LIMITS.requestMsDefault,
  });
});

Deno.test("readRequest() parses a procedure call with its input in a header or the body", () => {
  const input = '{"item": 7}';
  for (const rest of [`Input: ${input}\n\n`, `Content-Length: ${input.length}\n\n${input}`]) {
    const { statements, kind, format } = parse(`Call: orders.buy\n${rest}`);
    deepStrictEqual(
      [statements, kind, format],
      [[{ sql: "CALL orders.buy(?)", parameters: [input] }], "call", "procedure"],
    );
  }
  deepStrictEqual(
    parse("Call: orders.buy\nJson: plain\n\n").statements[0]?.sql,
    "CALL orders.buy(?, 'plain')",
  );
  deepStrictEqual(parse("call: orders.sweep\n\n").statements[0]?.parameters, ["null"]);
  deepStrictEqual(parse("Query: CALL orders.sweep();\n\n").kind, "call");
});

Deno.test("readRequest() parses write options", () => {
  const dry = parse("Query: DELETE FROM a\nDry-Run: true\n\n");
  deepStrictEqual([dry.isDry, dry.kind, dry.format], [true, "write", "json"]);
  const queued = parse("Query: DELETE FROM a\nQueued: true\nIdempotency-Key: k\n\n");
  deepStrictEqual([queued.isQueued, queued.isDry], [true, undefined]);
  for (const text of ["Queued: true", "Queued: yes", "Dry-Run: true\nQueued: true", "Guard: true"]) {
    let code: string | undefined;
    try {
      parse(`Query: DELETE FROM a\n${text}\n\n`);
    } catch (error) {
      code = (error as NodeError).code;
    }
    match(code ?? "passed", text.startsWith("Guard") ? /statement_refused/ : /bad_request/);
  }
});

Deno.test("readRequest() explains why a request is invalid", () => {
  const rejected: readonly (readonly [string, RegExp])[] = [
    ["Query: SELECT 1\nDatabse: shop\n\n", /Unknown field "databse"/],
    ["Query: SELECT 1\nDatabase: ../shop\n\n", /"database" must be 1 to 64 letters/],
    ["Query: SELECT 1\nFormat: xml\n\n", /"format" must be/],
    ["Query: SELECT 1\ncommitCount: soon\n\n", /"commitcount" must be/],
    ["Query: SELECT 1\nConnection: forget\n\n", /"connection" must be close or keep-alive/],
    ["Query: SELECT 1\nIdempotency-Key: é\n\n", /"idempotency-key" must be 1 to 255 printable/],
    ["Query: SELECT ?1\nParams: 1\n\n", /"params" must be an array/],
    ["Query: SELECT ?1\nParams: [1\n\n", /Params are not JSON/],
    [
      "Query: SELECT ?1; SELECT ?1\nParams: [1]\n\n",
      /it has 2 statements, but Params requires a single statement/,
    ],
    ["Query: -- later\n\n", /it has no statement/],
    ["Query:\n\n", /it has no SQL/],
    ["Call: orders\n\n", /"call" must be the name of a procedure, such as orders.buy/],
    ["Call: orders.buy\nParams: [1]\n\n", /Unknown field "params"/],
    ["Query: SELECT 1\nContent-Length: 8\n\nSELECT 2", /SQL both after Query: and in the body/],
  ];
  for (const [text, reason] of rejected) {
    try {
      parse(text);
      ok(false, `Accepted: ${text}`);
    } catch (error) {
      ok(error instanceof NodeError && error.code === "bad_request", String(error));
      match(error.message, reason);
    }
  }
});
