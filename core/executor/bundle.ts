import type { ErrorRecord } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import { fromBytes, toBytes } from "../codec/frames.ts";
import type { EncodedFields, Statement } from "../sql/values.ts";
import type { WriteBatch, WriteJob, WriteResult } from "../sql/writer/writer_session.ts";
import type { WriteRequestData } from "./messages.ts";

/**
 * Write requests of many clients that travel as one sealed piece: only an executor opens it, and seals the answers. To everybody between
 * a bundle is one request, which names its texts and how many there are.
 */
export interface Bundle {
  readonly count: number;
  readonly sealed: Uint8Array;
}

/** A request as its client sent it. */
export interface BundledRequest extends Omit<WriteJob, "keyTable" | "runMsMax"> {
  /** Time that it had left when the bundle was sealed. */
  readonly timeoutMs: Milliseconds;
}

/** Null: another request was to blame, this one has changed nothing, and is to be sent again. */
export type BundledResponse =
  | { readonly ok: true; readonly fields: EncodedFields; readonly replayed: boolean }
  | { readonly ok: false; readonly error: ErrorRecord }
  | null;

/** What a write of all these requests at once looks like. */
export function sealRequests(requests: readonly BundledRequest[]): {
  readonly kind: "batch";
  /** Texts without their values, for whoever looks at what runs. */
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

/** The answers to the requests of a bundle, in their order. */
export function openResponses({ bytes }: Pick<EncodedFields, "bytes">): BundledResponse[] {
  return fromBytes(bytes) as BundledResponse[];
}

/**
 * Runs a batch with the requests of its bundles in their place.
 *
 * @param run see `WriterSession.runBatch`
 * @returns one result for each of `requests` that was begun; that of a bundle has the sealed answers, and counts those that succeeded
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
 * @param length of the bundle: the batch may have ended within it
 * @param diedAt the request that has killed the session, if one of the batch has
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
    // The executor has the code when the request comes again.
    return isInnocent || result.error.details.module_code !== undefined ? null : result;
  });
  const count = results.filter(({ ok }) => ok).length;
  const fields = { format: "bundle", count, bytes: toBytes(responses) };
  return { ok: true, fields, replayed: false, wrote: results.some((result) => result.ok && result.wrote) };
}
