import assert from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { decodeJsonBody } from "./json_body.ts";
import { REQUEST_SCHEMAS, toLevel } from "./schemas.ts";
import { formatPath, type Schema, validate } from "./validate.ts";

type Json = null | boolean | number | string | Json[] | { [key: string]: Json };

function rejection(schema: Schema, body: unknown): NodeError {
  try {
    validate(schema, body);
  } catch (error) {
    assert(error instanceof NodeError, String(error));
    assert.equal(error.code, "bad_request");
    return error;
  }
  throw new Error(`Accepted ${JSON.stringify(body)}`);
}

const parse = (text: string) => decodeJsonBody(new TextEncoder().encode(text));

interface RequestCase {
  readonly schema: Schema;
  readonly valid: { [key: string]: Json };
  readonly required: readonly string[];
  /** For each field, values that have the wrong type or are out of range. */
  readonly wrong: { readonly [field: string]: readonly Json[] };
}

const SQL: readonly Json[] = [null, 1, true, [], {}, "", "a\0b", "\ud800"];
const PARAMS: readonly Json[] = [1, "x", true];
const TIMEOUT: readonly Json[] = [null, "5", 0, -1, 1.5, LIMITS.adminRequestMsMax + 1, true, []];
const ROWS: readonly Json[] = [null, 1, "maps", ""];
const UNSIGNED: readonly Json[] = [
  null,
  -1,
  1.5,
  true,
  "",
  "-1",
  "01",
  "1.5",
  "18446744073709551616",
  2 ** 53,
];
const MEMBER = { role: "stand_by", weight: 3, failure_domain: "18446744073709551615" };
const WRONG_MEMBER = { role: [null, 1, "learner", "leader", ""], weight: UNSIGNED, failure_domain: UNSIGNED };
const ADDRESS: readonly Json[] = [
  null,
  1,
  "",
  "host",
  "host:",
  ":1",
  "host:port",
  "a b:1",
  "http://h:1",
  "[x]:1",
  "h:123456",
];

/** Invalid timestamps: a date alone, a missing time zone, a nonexistent day or offset, and non-ISO formats. */
const TIMES_REJECTED: readonly Json[] = [
  "2026-11-21",
  "2026-11-21T10:00:00",
  "2026-11-21T10:00",
  "2026-11-21 10:00:00Z",
  "2026-02-29T10:00:00Z",
  "2026-11-21T10:00:00+24:00",
  "Sat, 21 Nov 2026 10:00:00 GMT",
];

const CASES: { readonly [name: string]: RequestCase } = {
  query: {
    schema: REQUEST_SCHEMAS.QueryRequest,
    valid: { sql: "x", params: [1], level: "stale", max_age_ms: 1, rows: "arrays", timeout_ms: 1 },
    required: ["sql"],
    wrong: {
      sql: SQL,
      params: PARAMS,
      level: [null, 1, "strong", ""],
      max_age_ms: [null, "1", -1, 0.5],
      index: [null, "1", -1, 0.5, 1],
      as_of: [null, -1, 0.5, true, "", "now", "1234", ...TIMES_REJECTED, 7, "2026-11-21T10:00:00Z"],
      rows: ROWS,
      timeout_ms: TIMEOUT,
    },
  },
  execute: {
    schema: REQUEST_SCHEMAS.ExecuteRequest,
    valid: { sql: "x", params: { a: 1 }, rows: "objects", timeout_ms: LIMITS.requestMsMax },
    required: ["sql"],
    wrong: { sql: SQL, params: PARAMS, rows: ROWS, timeout_ms: TIMEOUT },
  },
  batch: {
    schema: REQUEST_SCHEMAS.BatchRequest,
    valid: { statements: [{ sql: "x" }, { sql: "y", params: [null] }], rows: "arrays", timeout_ms: 1 },
    required: ["statements"],
    wrong: { statements: [null, "x", 1, {}, []], rows: ROWS, timeout_ms: TIMEOUT },
  },
  createDatabase: {
    schema: REQUEST_SCHEMAS.CreateDatabaseRequest,
    valid: { name: "a.b-c_1", timeout_ms: 1 },
    required: ["name"],
    wrong: { name: [null, 1, "", ".a", "-a", "a/b", "a b", "é", "a\n", "a".repeat(65)], timeout_ms: TIMEOUT },
  },
  addMember: {
    schema: REQUEST_SCHEMAS.AddMemberRequest,
    valid: { raft_address: "h.example:1", http_address: "[::1]:65535", ...MEMBER, timeout_ms: 1 },
    required: ["raft_address", "http_address"],
    wrong: { raft_address: ADDRESS, http_address: ADDRESS, ...WRONG_MEMBER, timeout_ms: TIMEOUT },
  },
  changeMember: {
    schema: REQUEST_SCHEMAS.ChangeMemberRequest,
    valid: { ...MEMBER, timeout_ms: 1 },
    required: [],
    wrong: { ...WRONG_MEMBER, timeout_ms: TIMEOUT },
  },
  transfer: {
    schema: REQUEST_SCHEMAS.TransferRequest,
    valid: { to: 3, timeout_ms: 1 },
    required: [],
    wrong: { to: [null, "3", 0, -1, 1.5], timeout_ms: TIMEOUT },
  },
  beginIndexRange: {
    schema: REQUEST_SCHEMAS.IndexRangeRequest,
    valid: { timeout_ms: 1 },
    required: [],
    wrong: { timeout_ms: TIMEOUT },
  },
  takeOverArchive: {
    schema: REQUEST_SCHEMAS.TakeoverRequest,
    valid: { fingerprint: "1-a", timeout_ms: 1 },
    required: ["fingerprint"],
    wrong: { fingerprint: [null, 3, "a".repeat(101)], force: ["yes", 1], timeout_ms: TIMEOUT },
  },
  setCompatibility: {
    schema: REQUEST_SCHEMAS.SetCompatibilityRequest,
    valid: {
      database: "*",
      mysql_sql_mode: "",
      mysql_timestamps: "local",
      mysql_unmarked_tables: null,
      timeout_ms: 1,
    },
    required: ["database"],
    wrong: {
      mysql_timestamps: ["UTC", null],
      mysql_unmarked_tables: ["checked", true],
      database: [null, 1, "", "a*", "a/b"],
      mysql_sql_mode: ["ANSI_QUOTES", "PIPES", ",", 1],
      timeout_ms: TIMEOUT,
    },
  },
  convertCompatibility: {
    schema: REQUEST_SCHEMAS.ConvertCompatibilityRequest,
    valid: { database: "*", dry_run: true, timeout_ms: 1 },
    required: ["database"],
    wrong: { database: [null, 1, "", "a*", "a/b"], dry_run: ["yes", 1], timeout_ms: TIMEOUT },
  },
  setQuota: {
    schema: REQUEST_SCHEMAS.SetQuotaRequest,
    valid: { database: "*", size_bytes: 0, writes_per_second: null, executor_percent: 100, timeout_ms: 1 },
    required: ["database"],
    wrong: {
      database: [null, 1, "", "a*", "a/b"],
      size_bytes: ["1GiB", -1, 0.5],
      writes_per_second: ["1", -1, 0.5],
      executor_percent: ["1%", -1, 0.5, 101],
      timeout_ms: TIMEOUT,
    },
  },
};

for (const [name, { schema, valid, required, wrong }] of Object.entries(CASES)) {
  Deno.test(`${name}: a valid body passes, with all fields or only the required ones`, () => {
    validate(schema, valid);
    validate(schema, Object.fromEntries(required.map((field) => [field, valid[field] ?? null])));
  });

  Deno.test(`${name}: each missing field is named`, () => {
    for (const field of required) {
      const { [field]: _left, ...rest } = valid;
      const error = rejection(schema, rest);
      assert.equal(error.details.field, field);
      assert.match(error.message, new RegExp(`^Missing field "${field}"`));
    }
  });

  Deno.test(`${name}: an unknown field is named`, () => {
    for (const field of ["extra", "SQL", "timeoutMs", ""]) {
      const error = rejection(schema, { ...valid, [field]: 1 });
      assert.equal(error.details.field, field === "" ? "body" : field);
      assert.match(error.message, /^Unknown field/);
    }
  });

  Deno.test(`${name}: each invalid value is reported with what was expected and found`, () => {
    for (const [field, values] of Object.entries(wrong)) {
      for (const value of values) {
        const error = rejection(schema, { ...valid, [field]: value });
        assert.equal(error.details.field, field, `${field}: ${JSON.stringify(value)}`);
        assert.match(error.message, /^Field ".*" (must|is) .*, found (null|number|boolean|a|an|") ?/);
      }
    }
  });

  Deno.test(`${name}: a non-object body is reported as the field "body"`, () => {
    for (const body of [null, 1, "x", [], true]) assert.equal(rejection(schema, body).details.field, "body");
  });
}

Deno.test("the error path points to the innermost invalid value", () => {
  const cases: readonly (readonly [string, string])[] = [
    [`{"statements":[{"sql":"a"},{"params":[]}]}`, "statements[1].sql"],
    [`{"statements":[{"sql":"a"},{"sql":"b"},{"sql":"c","params":5}]}`, "statements[2].params"],
    [`{"statements":[{"sql":"a","params":[1,[2]]}]}`, "statements[0].params[1]"],
    [`{"statements":[{"sql":"a","params":{"x":{"y":1}}}]}`, "statements[0].params.x"],
    [`{"statements":[{"sql":"a","params":[{"int64":5}]}]}`, "statements[0].params[0].int64"],
    [`{"statements":[{"sql":"a","params":[{"int64":"1","real":1}]}]}`, "statements[0].params[0]"],
    [`{"statements":[{"sql":"a","timeout_ms":1}]}`, "statements[0].timeout_ms"],
    [`{"statements":[7]}`, "statements[0]"],
  ];
  for (const [text, field] of cases) {
    assert.equal(rejection(REQUEST_SCHEMAS.BatchRequest, parse(text)).details.field, field, text);
  }
});

Deno.test("validation stops at the first invalid value", () => {
  const trap = {
    get sql(): string {
      throw new Error("Looked at");
    },
  };
  const params = [[], ""];
  Object.defineProperty(params, 1, { get: () => trap.sql });
  const first = (...statements: unknown[]) =>
    rejection(REQUEST_SCHEMAS.BatchRequest, { statements }).details.field;
  assert.equal(first({ sql: 1 }, trap), "statements[0].sql");
  assert.equal(first({ sql: "x", params }, trap), "statements[0].params[0]");
  assert.equal(first({ sql: "x", params: { a: [], b: 1 } }, trap), "statements[0].params.a");
});

Deno.test("index and max_age_ms require their matching levels", () => {
  const query = REQUEST_SCHEMAS.QueryRequest;
  validate(query, { sql: "x", level: "index", index: 0 });
  const missing = rejection(query, { sql: "x", level: "index" });
  assert.equal(missing.message, 'Missing field "index": it is required with level "index"');
  assert.equal(rejection(query, { sql: "x", index: 1 }).details.field, "index");
  assert.equal(
    rejection(query, { sql: "x", level: "index", index: 1, max_age_ms: 1 }).details.field,
    "max_age_ms",
  );
});

Deno.test("as_of accepts an index or a timestamp and implies its level", () => {
  const query = REQUEST_SCHEMAS.QueryRequest;
  const asOf = (body: object) => {
    const { level, asOf } = toLevel(validate(query, { sql: "x", ...body }));
    return [level, asOf];
  };
  const wallMs = Date.UTC(2026, 10, 21, 10);
  assert.deepEqual(asOf({}), ["linearizable", undefined]);
  assert.deepEqual(asOf({ as_of: 0 }), ["as_of", { index: 0 }]);
  assert.deepEqual(asOf({ as_of: 7, level: "as_of" }), ["as_of", { index: 7 }]);
  assert.deepEqual(asOf(parse(`{"as_of":1e3}`) as object), ["as_of", { index: 1000 }]);
  assert.deepEqual(asOf({ as_of: "2026-11-21T10:00:00.000Z" }), ["as_of", { wallMs }]);
  assert.deepEqual(asOf({ as_of: "2026-11-21T10:00Z" }), ["as_of", { wallMs }]);
  assert.deepEqual(asOf({ as_of: "2026-11-21T11:30:00.25+01:30" }), ["as_of", { wallMs: wallMs + 250 }]);
});

Deno.test("as_of conflicts with other levels, index and max_age_ms", () => {
  const query = REQUEST_SCHEMAS.QueryRequest;
  const field = (body: object) => rejection(query, { sql: "x", ...body }).details.field;
  for (const level of ["linearizable", "stale"]) assert.equal(field({ as_of: 7, level }), "as_of");
  assert.equal(field({ as_of: 7, level: "index", index: 7 }), "as_of");
  assert.equal(field({ as_of: 7, index: 7 }), "index");
  assert.equal(field({ as_of: 7, max_age_ms: 7 }), "max_age_ms");
  assert.equal(
    rejection(query, { sql: "x", level: "as_of" }).message,
    'Missing field "as_of": it is required with level "as_of"',
  );
  assert.match(
    rejection(query, { sql: "x", as_of: "yesterday" }).message,
    /log index or a timestamp with a time zone/,
  );
  assert.match(rejection(query, parse(`{"sql":"x","as_of":9007199254740993}`)).message, /beyond 2\^53$/);
});

Deno.test("parameter and statement counts are limited", () => {
  const many = Array.from({ length: LIMITS.parametersPerStatementMax + 1 }, () => 1);
  for (const params of [many, { ...many }]) {
    assert.equal(rejection(REQUEST_SCHEMAS.ExecuteRequest, { sql: "x", params }).details.field, "params");
  }
  validate(REQUEST_SCHEMAS.ExecuteRequest, { sql: "x", params: many.slice(1) });
  const statements = Array.from({ length: LIMITS.statementsPerBatchMax + 1 }, () => ({ sql: "x" }));
  assert.equal(rejection(REQUEST_SCHEMAS.BatchRequest, { statements }).details.field, "statements");
});

Deno.test("a parameter may be called __proto__", () => {
  const { params } = validate(
    REQUEST_SCHEMAS.ExecuteRequest,
    parse(`{"sql":"x","params":{"__proto__":1,"a":2}}`),
  );
  assert.deepEqual(params, { ":__proto__": 1, a: 2 });
});

Deno.test("a number field may be written as a REAL", () => {
  assert.equal(
    validate(REQUEST_SCHEMAS.ExecuteRequest, parse(`{"sql":"x","timeout_ms":1e3}`)).timeout_ms,
    1000,
  );
  assert.equal(
    rejection(REQUEST_SCHEMAS.ExecuteRequest, { sql: "x", timeout_ms: { real: 5 } }).details.field,
    "timeout_ms",
  );
});

Deno.test("error messages do not quote body contents", () => {
  const error = rejection(REQUEST_SCHEMAS.ExecuteRequest, { sql: "x", rows: "my password" });
  assert.doesNotMatch(error.message, /password/);
});

Deno.test("an invalid database name is quoted", () => {
  assert.match(
    rejection(REQUEST_SCHEMAS.CreateDatabaseRequest, { name: "org 42" }).message,
    /found "org 42"$/,
  );
});

Deno.test("paths are printed as in JavaScript", () => {
  assert.equal(formatPath(["statements", 2, "params", "a"]), "statements[2].params.a");
  assert.equal(formatPath([]), "body");
});
