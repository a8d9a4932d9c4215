/**
 * Golden files for the JSON API. Any change to the bytes of a response or value is a change to version 1 of
 * the API. To accept an intended change, run with UPDATE_FORMATS=1 and review the diff.
 */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { JsonEncoder } from "../../core/sql/results/json_encoder.ts";
import type { SqlParameter } from "../../core/sql/values.ts";
import { NodeError } from "../../core/base/errors.ts";
import { decodeJsonBody } from "../../net/server/api/json_body.ts";
import { narrowInteger } from "../../net/server/api/json_values.ts";
import { ExecuteRequestBody } from "../../net/server/api/schemas.ts";
import { validate } from "../../net/server/api/validate.ts";
import { decodeValue, encodeParameter } from "../../net/client/values/json_values.ts";
import { appFixture, bodyText, request } from "../support/http_fixture.ts";

interface ValueCase {
  readonly storage: "null" | "integer" | "real" | "text" | "blob";
  /** The value as decimal digits, a JavaScript number, literal text or hex digits, depending on `storage`. */
  readonly value: string;
  readonly json: string;
}

interface ResponseCase {
  readonly name: string;
  readonly request: {
    readonly method: string;
    readonly target: string;
    readonly headers?: Readonly<Record<string, string>>;
    readonly body?: string;
  };
  /** An error for the node to throw. This field lets a valid request produce an error response. */
  readonly failure?: {
    readonly code: "commit_unknown" | "constraint_failed" | "view_expired";
    readonly statement_index?: number;
  };
  readonly response: { readonly status: number; readonly headers: readonly string[]; readonly body: string };
}

/** The golden responses for the next release. */
const NEWEST_RESPONSES = "v3/http_answers.json";

function read<T>(name: string): T {
  return JSON.parse(Deno.readTextFileSync(new URL(name, import.meta.url)));
}

/** Converts a test case to the value that an executor gets from SQLite. */
function toSql({ storage, value }: ValueCase) {
  switch (storage) {
    case "null":
      return null;
    case "integer":
      return narrowInteger(BigInt(value));
    case "real":
      return Number(value);
    case "text":
      return value;
    case "blob":
      return Uint8Array.fromHex(value);
  }
}

/** Returns a parameter that SQLite binds with the test case's storage class. */
function toParameter(value: ValueCase): SqlParameter {
  const sql = toSql(value);
  const looksLikeInteger = Number.isInteger(sql) && !Object.is(sql, -0);
  return value.storage === "real" && looksLikeInteger ? { real: sql as number } : sql;
}

function writeJson(value: ValueCase): string {
  const writer = new JsonEncoder();
  const sql = toSql(value);
  if (sql === null) writer.null();
  else if (sql instanceof Uint8Array) writer.blob(sql);
  else if (typeof sql === "string") writer.text(new TextEncoder().encode(sql));
  else if (value.storage === "real") writer.real(sql as number);
  else writer.integer(sql);
  return new TextDecoder().decode(writer.take());
}

Deno.test("values encoded by executors are decoded unchanged by requests and by the client", () => {
  for (const value of read<ValueCase[]>("v1/http_values.json")) {
    const name = `${value.storage} ${value.value}`;
    assert.equal(writeJson(value), value.json, name);
    const body = new TextEncoder().encode(`{"sql":"x","params":[${value.json}]}`);
    assert.deepEqual(
      validate(ExecuteRequestBody, decodeJsonBody(body)).params,
      [toParameter(value)],
      name,
    );
    assert.deepEqual(decodeValue(JSON.parse(value.json)), toSql(value), name);
  }
});

const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(narrowInteger);
const blob = fc.uint8Array({ maxLength: 40 });
const text = fc.string({ unit: "binary" });
/** Includes large whole numbers, which print without a fraction and so look like integers. */
const real = fc.oneof(fc.double({ noNaN: true }), fc.integer().map((value) => value * 1e12));

/** Decodes a request body with one JSON parameter, and returns that parameter. */
function bindThroughJson(json: string): SqlParameter | undefined {
  const body = new TextEncoder().encode(`{"sql":"x","params":{"p":${json}}}`);
  const { params } = validate(ExecuteRequestBody, decodeJsonBody(body));
  return Array.isArray(params) ? undefined : (params as Readonly<Record<string, SqlParameter>>).p;
}

Deno.test("client parameters reach the node with their value and storage class", async () => {
  const boxed = real.map((value) => ({ real: value }));
  await fc.assert(
    fc.property(fc.oneof(fc.constant(null), fc.boolean(), int64, real, boxed, text, blob), (value) => {
      const bound = bindThroughJson(JSON.stringify(encodeParameter(value, "p")));
      // A plain negative zero is the integer 0.
      assert.deepEqual(storageOf(bound), storageOf(value === 0 ? 0 : value));
    }),
    { seed: 1, examples: [[-0], [{ real: -0 }]] },
  );
});

Deno.test("response values are unchanged when sent back as parameters", async () => {
  const cases = fc.oneof(
    int64.map((value) => ({ storage: "integer" as const, value: String(value) })),
    real.map((value) => ({ storage: "real" as const, value: Object.is(value, -0) ? "-0" : String(value) })),
    text.map((value) => ({ storage: "text" as const, value })),
    blob.map((value) => ({ storage: "blob" as const, value: value.toHex() })),
  );
  await fc.assert(fc.property(cases, (value) => {
    const each = { ...value, json: "" };
    const json = writeJson(each);
    assert.deepEqual(storageOf(bindThroughJson(json)), storageOf(toParameter(each)));
    assert.deepEqual(decodeValue(JSON.parse(json)), toSql(each));
  }));
});

/** Returns the storage class and value that SQLite should receive for this parameter. */
function storageOf(value: SqlParameter | undefined): readonly [string, unknown] {
  if (typeof value === "boolean") return ["integer", value ? 1 : 0];
  if (typeof value === "bigint") return ["integer", value];
  if (typeof value === "number") {
    return [Number.isSafeInteger(value) && !Object.is(value, -0) ? "integer" : "real", value];
  }
  if (value instanceof Uint8Array) return ["blob", value];
  return typeof value === "object" && value !== null ? ["real", value.real] : [typeof value, value];
}

/** Runs the cases and returns them with the responses that the current implementation gave. */
async function respond(cases: readonly ResponseCase[]): Promise<ResponseCase[]> {
  const seen: ResponseCase[] = [];
  for (const each of cases) {
    const { node, app } = appFixture();
    if (each.failure !== undefined) {
      const { code, ...details } = each.failure;
      node.failure = new NodeError(code, "Told by the node", details);
    }
    const response = await app(request(each.request));
    // Error wording is not part of the contract.
    const body = (await bodyText(response)).replace(/"message":"(\\.|[^"\\])*"/, '"message":"…"');
    seen.push({ ...each, response: { status: response.status, headers: response.headers, body } });
  }
  return seen;
}

Deno.test("responses match their golden files", async () => {
  const cases = read<ResponseCase[]>(NEWEST_RESPONSES);
  const seen = await respond(cases);
  if (Deno.env.get("UPDATE_FORMATS") === "1") {
    Deno.writeTextFileSync(new URL(NEWEST_RESPONSES, import.meta.url), JSON.stringify(seen, null, 2) + "\n");
  }
  assert.deepEqual(seen, cases);
});

for (const version of ["v1", "v2"]) {
  Deno.test(`responses keep every field and value of golden file ${version}`, async () => {
    const cases = read<ResponseCase[]>(`${version}/http_answers.json`);
    for (const [i, { response }] of (await respond(cases)).entries()) {
      const { name, response: { status, headers, body } } = cases[i]!;
      assert.deepEqual([response.status, response.headers], [status, headers], name);
      const isJson = body.startsWith("{");
      if (isJson) assert.partialDeepStrictEqual(JSON.parse(response.body), JSON.parse(body), name);
      else assert.equal(response.body, body, name);
    }
  });
}
