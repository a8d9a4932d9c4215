/**
 * Writes an object to Google Cloud Storage unless the object exists. That store ignores `If-None-Match` on
 * writes and supports no preconditions in multipart uploads, so large objects use a resumable upload.
 */
import type { Clock } from "../../../../core/base/ports.ts";
import { archiveFailed } from "../store_deps.ts";
import type { S3Request, S3Response } from "./s3_requests.ts";
import type { OwnUpload } from "./unfinished_uploads.ts";

/** Other stores reject a signature of this age. A resumable upload has no such check, so the writer checks. */
const PAUSE_MS_MAX = 15 * 60_000;
/** The status that acknowledges a part of a resumable upload. */
const INCOMPLETE = 308;

interface GoogleWrite {
  /** The action for error messages, such as `write shop/0000/….ltx to s3://bucket`. */
  readonly what: string;
  /** The object's contents. Every part but the last must be a multiple of 256 KiB. */
  readonly parts: AsyncIterator<Uint8Array<ArrayBuffer>, undefined>;
  /** The time of the database state, in ISO format. */
  readonly timestamp: string;
  /** The statuses with which the write of a small object returns false. */
  readonly lost: readonly number[];
  readonly clock: Clock;
  readonly send: (request: Omit<S3Request, "key">) => Promise<S3Response>;
  readonly upload: OwnUpload;
}

/** Returns false if the object already exists. */
export async function putToGoogle(
  { what, parts, timestamp, lost, clock, send, upload }: GoogleWrite,
): Promise<boolean> {
  let signedMs = clock.wallMs();
  const common = { signature: "google", accepts: [412] } as const;
  const headers = { "x-goog-if-generation-match": "0", "x-goog-meta-litestream-timestamp": timestamp };
  let { value: body = new Uint8Array() } = await parts.next();
  let next = await parts.next();
  if (next.done) {
    const { status } = await send({ ...common, method: "PUT", headers, body, signedMs, accepts: lost });
    return !lost.includes(status);
  }
  // In a resumable upload, Content-MD5 would describe the whole object, not the request's body.
  const resumable = { ...common, omitsMd5: true };
  const start = { ...headers, "x-goog-resumable": "start" };
  const begun = await send({
    ...resumable,
    method: "POST",
    headers: start,
    body: new Uint8Array(),
    signedMs,
  });
  if (begun.status === 412) return await discard(parts);
  const uploadId = URL.parse(begun.headers.get("location") ?? "")?.searchParams.get("upload_id");
  if (!uploadId) throw archiveFailed(what, "the store returned no upload_id");
  upload.abort = { query: { upload_id: uploadId }, signature: "google" };
  for (let from = 0;; [body, next] = [next.value, await parts.next()]) {
    if (clock.wallMs() - signedMs > PAUSE_MS_MAX) {
      throw archiveFailed(what, "the upload paused for over 15 minutes; retry if the process was suspended");
    }
    signedMs = clock.wallMs();
    const end = from + body.length;
    const { status, headers: received } = await send({
      ...resumable,
      method: "PUT",
      query: { upload_id: uploadId },
      headers: { "content-range": `bytes ${from}-${end - 1}/${next.done ? end : "*"}` },
      body,
      accepts: next.done ? [412] : [412, INCOMPLETE],
    });
    if (status === 412 || next.done) upload.abort = undefined;
    if (status === 412) return await discard(parts);
    if (next.done) return true;
    const range = received.get("range") ?? "no bytes";
    if (range !== `bytes=0-${end - 1}`) throw archiveFailed(what, `the store kept ${range} of ${end} bytes`);
    from = end;
  }
}

/** Reads the remaining parts, because every other store also reads the contents of a rejected object. */
async function discard(parts: GoogleWrite["parts"]): Promise<false> {
  while (!(await parts.next()).done) continue;
  return false;
}
