import type { ErrorRecord } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import { fromBytes, toBytes } from "../codec/frames.ts";
import type { EncodedFields, Statement } from "../sql/values.ts";
import type { WriteBatch, WriteJob, WriteResult } from "../sql/writer/writer_session.ts";
import type { WriteRequestData } from "./messages.ts";

/**
 * Write requests from many clients, serialized together. The layers between the sender and the executor treat
 * a bundle as one request, and see only its SQL text and request count. Only the executor decodes the bundle
 * and encodes the responses.
 */
export interface Bundle {
  readonly count: number;
  readonly sealed: Uint8Array;
}

/** One client request in a bundle. */
export interface BundledRequest extends Omit<WriteJob, "keyTable" | "runMsMax"> {
  /** The time from the bundle's serialization to the request's deadline. */
  readonly timeoutMs: Milliseconds;
}

/**
 * The response to one bundled request. A null response tells the sender to resend the request, because the
 * batch failed or ended early. Such a request changed nothing and did not cause the failure.
 */
export type BundledResponse =
  | { readonly ok: true; readonly fields: EncodedFields; readonly replayed: boolean }
  | { readonly ok: false; readonly error: ErrorRecord }
  | null;

/** Combines the requests into one write request. */
export function sealRequests(requests: readonly BundledRequest[]): {
  readonly kind: "batch";
  /** The SQL without its parameters, for activity reports. */
  readonly statements: readonly Statement[];
  readonly bundle: Bundle;
  readonly timeoutMs: Milliseconds;
  readonly format: "bundle";
  readonly rowShape: "arrays";
} {
  const statements = requests.flatMap((request) =>
    request.statements.map(({ sql }) => ({ sql, parameters: [] }))
  );
  const bundle = { count: requests.length, sealed: toBytes(requests) };
  const timeoutMs = requests.reduce((longest, request) => Math.max(longest, request.timeoutMs), 0);
  return { kind: "batch", statements, bundle, timeoutMs, format: "bundle", rowShape: "arrays" };
}

export function openRequests({ sealed }: Pick<Bundle, "sealed">): BundledRequest[] {
  return fromBytes(sealed) as BundledRequest[];
}

/** Decodes a bundle's responses, in request order. */
export function openResponses({ bytes }: Pick<EncodedFields, "bytes">): BundledResponse[] {
  return fromBytes(bytes) as BundledResponse[];
}

/**
 * Runs a batch with each bundle expanded into its requests.
 *
 * @param run see `WriterSession.runBatch`
 * @returns one result for each request that started. A bundle's result holds the encoded responses and the
 * number of successes.
 */
export function runOpened(
  requests: readonly WriteRequestData[],
  run: (jobs: readonly WriteJob[]) => WriteBatch,
): WriteBatch {
  if (requests.every(({ bundle }) => bundle === undefined)) return run(requests);
  const opened = requests.map(jobsOf);
  const batch = run(opened.flat());
  const results: WriteResult[] = [];
  let start = 0;
  let diedAt: number | undefined;
  for (const [i, { length }] of opened.entries()) {
    const own = batch.results.slice(start, start + length);
    if (own.length === 0 && length > 0) break;
    const culprit = batch.diedAt === undefined ? undefined : batch.diedAt - start;
    if (culprit !== undefined && culprit >= 0 && culprit < length) diedAt = i;
    const isBundle = requests[i]?.bundle !== undefined;
    results.push(isBundle ? sealResults(own, length, culprit) : own[0] as WriteResult);
    start += length;
  }
  return { ...batch, results, ...(diedAt === undefined ? {} : { diedAt }) };
}

function jobsOf(request: WriteRequestData): WriteJob[] {
  const { bundle, keyTable } = request;
  if (bundle === undefined) return [request];
  return openRequests(bundle).map(({ timeoutMs, ...job }) => {
    const runMsMax = Math.min(LIMITS.statementMsMax, timeoutMs - bundle.waitedMs);
    return { ...job, keyTable, runMsMax };
  });
}

/**
 * Encodes the results of a bundle's requests as one result.
 * @param length the number of requests in the bundle. `results` is shorter if the batch ended early.
 * @param diedAt the position of the request that crashed the session, if any
 */
function sealResults(
  results: readonly WriteResult[],
  length: number,
  diedAt: number | undefined,
): WriteResult {
  const responses = Array.from({ length }, (_, i): BundledResponse => {
    const result = results[i];
    if (result === undefined) return null;
    if (result.ok) return { ok: true, fields: result.fields, replayed: result.replayed };
    const isInnocent = diedAt === undefined ? result.error.code === "cancelled" : i !== diedAt;
    // If the executor lacked a module's code, also ask for a resend. The executor will have the code by the
    // time the resent request arrives.
    return isInnocent || result.error.details.module_code !== undefined ? null : result;
  });
  const count = results.filter(({ ok }) => ok).length;
  const fields = { format: "bundle", count, bytes: toBytes(responses) };
  return { ok: true, fields, replayed: false, wrote: results.some((result) => result.ok && result.wrote) };
}
