import type { ErrorRecord } from "../base/errors.ts";
import { hexDigestOf } from "../codec/page_digest.ts";
import type { Outcome } from "./messages.ts";
import type { EncodedFields, ResultFormat, StatementOutcome } from "../sql/values.ts";

/**
 * Responses in transit from an executor, packed into one byte buffer and one flat list of all other values.
 * Passing a buffer or an object to another thread costs microseconds regardless of its size. Packing avoids
 * paying that cost for each response.
 */
export interface PackedResults {
  /**
   * `HEAD_LENGTH` values per response: format, key count, end offset in `bytes`, row count, changes, last
   * rowid, and total changes or `NO_TOTAL`.
   */
  readonly heads: readonly HeadValue[];
  readonly bytes: Uint8Array;
  /** Absent unless a response has a footprint. */
  readonly footprints?: readonly EncodedFields["footprint"][];
}

/**
 * A value in `heads`. A failed response stores its error in place of the format. Of its remaining values,
 * only the end offset is used.
 */
type HeadValue = ResultFormat | ErrorRecord | number | bigint;

const HEAD_LENGTH = 7;
const NO_TOTAL = -1;
const NO_OUTCOME: StatementOutcome = { rowCount: 0, changes: 0, lastInsertRowid: 0 };

/**
 * Packs the responses into one buffer. If there is only one response, its bytes are used without copying, so
 * the caller must not reuse them.
 */
export function packResponses(outcomes: readonly Outcome<EncodedFields>[]): PackedResults {
  const heads: HeadValue[] = [];
  let end = 0;
  for (const outcome of outcomes) {
    if (!outcome.ok) {
      heads.push(outcome.error, 0, end, 0, 0, 0, NO_TOTAL);
      continue;
    }
    const { format, count, bytes } = outcome.value;
    const { rowCount, changes, lastInsertRowid, totalChanges = NO_TOTAL } = outcome.value.outcome ??
      NO_OUTCOME;
    end += bytes.length;
    heads.push(format, count, end, rowCount, changes, lastInsertRowid, totalChanges);
  }
  const packed = { heads, bytes: join(outcomes, end) };
  const footprintOf = (each: Outcome<EncodedFields>): EncodedFields["footprint"] =>
    each.ok ? each.value.footprint : undefined;
  return outcomes.some(footprintOf) ? { ...packed, footprints: outcomes.map(footprintOf) } : packed;
}

export function unpackResponses({ heads, bytes, footprints }: PackedResults): Outcome<EncodedFields>[] {
  const outcomes: Outcome<EncodedFields>[] = [];
  let start = 0;
  for (let at = 0; at < heads.length; at += HEAD_LENGTH) {
    const format = heads[at] as ResultFormat | ErrorRecord;
    const end = heads[at + 2] as number;
    if (typeof format === "string") {
      const outcome = {
        rowCount: heads[at + 3] as number,
        changes: heads[at + 4] as number | bigint,
        lastInsertRowid: heads[at + 5] as number | bigint,
        ...(heads[at + 6] !== NO_TOTAL && { totalChanges: heads[at + 6] as number }),
      };
      const count = heads[at + 1] as number;
      const fields = { format, count, bytes: bytes.subarray(start, end), outcome };
      const footprint = footprints?.[outcomes.length];
      outcomes.push({ ok: true, value: footprint === undefined ? fields : { ...fields, footprint } });
    } else {
      outcomes.push({ ok: false, error: format });
    }
    start = end;
  }
  return outcomes;
}

/** Copying a result of this size is faster than hashing it. */
const UNHASHED_BYTES_MAX = 512;

/** Describes the size, counts, rowid and bytes of a single response, or its error code, for comparison. */
export function summarize({ heads, bytes }: PackedResults): string {
  const error = errorIn({ heads });
  if (error !== undefined) return error.code;
  return `${heads.join()},${bytes.length > UNHASHED_BYTES_MAX ? hexDigestOf(bytes) : bytes.toBase64()}`;
}

/** Returns the error of the first response, if it failed. */
export function errorIn({ heads: [head] }: Pick<PackedResults, "heads">): ErrorRecord | undefined {
  return typeof head === "object" ? head : undefined;
}

function join(outcomes: readonly Outcome<EncodedFields>[], length: number): Uint8Array {
  const [only] = outcomes;
  if (outcomes.length === 1 && only?.ok) return only.value.bytes;
  const bytes = new Uint8Array(length);
  let at = 0;
  for (const outcome of outcomes) {
    if (!outcome.ok) continue;
    bytes.set(outcome.value.bytes, at);
    at += outcome.value.bytes.length;
  }
  return bytes;
}
