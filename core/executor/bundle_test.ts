import { deepStrictEqual, strictEqual } from "node:assert/strict";
import type { WriteBatch, WriteJob, WriteResult } from "../sql/writer/writer_session.ts";
import { type BundledResponse, openResponses, runOpened, sealRequests } from "./bundle.ts";
import type { WriteRequestData } from "./messages.ts";

const FORMAT = { kind: "execute", format: "json", rowShape: "arrays" } as const;
const single = (sql: string): WriteRequestData => ({
  ...FORMAT,
  statements: [{ sql, parameters: [] }],
  runMsMax: 1_000,
});

function bundle(waitedMs: number, ...texts: string[]): WriteRequestData {
  const requests = texts.map((sql) => ({ ...FORMAT, statements: [{ sql, parameters: [] }], timeoutMs: 500 }));
  const sealed = sealRequests(requests);
  return { ...sealed, runMsMax: 1_000, bundle: { ...sealed.bundle, waitedMs } };
}

const fields = { format: "json", count: 1, bytes: new Uint8Array([7]) };
const error = (code: "cancelled" | "engine_failed" | "constraint_failed") => ({
  code,
  message: "",
  details: {},
});

/** Runs the requests against a fake session that derives each result from the SQL text. */
function run(requests: readonly WriteRequestData[], diedAt?: number) {
  let jobs: readonly WriteJob[] = [];
  const batch = runOpened(requests, (opened): WriteBatch => {
    jobs = opened;
    const results = opened.map(({ statements: [statement] }): WriteResult => {
      if (diedAt !== undefined) return { ok: false, error: error("engine_failed") };
      const sql = statement?.sql;
      if (sql === "cancelled" || sql === "constraint_failed") return { ok: false, error: error(sql) };
      return { ok: true, fields, replayed: sql === "replayed", wrote: true };
    });
    return { results, pages: [], pageCount: 1, ...(diedAt === undefined ? {} : { diedAt }) };
  });
  const responses = batch.results.map((result, i) => {
    if (requests[i]?.bundle === undefined || !result.ok) return result.ok ? "ok" : result.error.code;
    return openResponses(result.fields).map(nameOf).join(" ");
  });
  return { jobs, batch, responses };
}

function nameOf(response: BundledResponse): string {
  if (response === null) return "again";
  return response.ok ? response.replayed ? "replayed" : "ok" : response.error.code;
}

Deno.test("runOpened() runs bundled requests in order with the others and combines their results", () => {
  const requests = [
    single("a"),
    bundle(200, "b", "constraint_failed", "replayed"),
    single("c"),
    bundle(0, "cancelled"),
  ];
  const { jobs, batch, responses } = run(requests);
  deepStrictEqual(jobs.map(({ statements }) => statements[0]?.sql), [
    "a",
    "b",
    "constraint_failed",
    "replayed",
    "c",
    "cancelled",
  ]);
  deepStrictEqual(jobs.map(({ runMsMax }) => runMsMax), [1_000, 300, 300, 300, 1_000, 500]);
  deepStrictEqual(responses, ["ok", "ok constraint_failed replayed", "ok", "again"]);
  deepStrictEqual(batch.results.map((result) => result.ok && result.fields.count), [1, 2, 1, 0]);
});

Deno.test("runOpened() attributes a session crash to one request in a bundle (promise 7)", () => {
  const requests = [bundle(0, "a", "b"), single("c"), bundle(0, "d", "e", "f")];
  const second = run(requests, 4);
  strictEqual(second.batch.diedAt, 2);
  strictEqual(second.responses[2], "again engine_failed again");
  strictEqual(run(requests, 2).batch.diedAt, 1);
  strictEqual(run(requests, 0).responses[0], "engine_failed again");
});

Deno.test("runOpened() passes a batch without bundles through unchanged", () => {
  const requests = [single("a")];
  strictEqual(run(requests).jobs, requests);
});

Deno.test("runOpened() marks skipped bundled requests for resending and returns no result for requests that never started", () => {
  const ran: WriteResult = { ok: true, fields, replayed: false, wrote: true };
  const { results } = runOpened(
    [single("a"), bundle(0, "b", "c"), single("d"), bundle(0, "e")],
    () => ({ results: [ran, ran], pages: [], pageCount: 1 }),
  );
  const [, sealed] = results;
  strictEqual(results.length, 2);
  deepStrictEqual(sealed?.ok && openResponses(sealed.fields).map(nameOf), ["ok", "again"]);
});
