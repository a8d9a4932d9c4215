import { parseFileName } from "../../../../core/archive/names.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { archiveFailed, type StoreDeps, UNFINISHED_MS_MAX } from "../store_deps.ts";
import { Rejection, type S3Request, type S3Requests } from "./s3_requests.ts";
import { type OpenUpload, readUploads } from "./s3_responses.ts";

/** The interval between checks for uploads that were abandoned by a killed process. */
const CLEANUP_INTERVAL_MS = 86_400_000;
/** Maximum time that a stopping node waits for the store to abort its uploads. */
const STOP_MS_MAX = 3_000;
/** A million open uploads indicate a listing that repeats itself. */
const PAGES_MAX = 1_000;

type Abort = Pick<S3Request, "query" | "signature" | "signal">;

/** A write of this process that may take several requests. */
export interface OwnUpload {
  readonly name: string;
  /** Identifies the upload in the request that aborts it. It is set while the store may have parts of the upload. */
  abort?: Abort | undefined;
}

/** Aborts uploads that will not be completed. Their parts appear in no object listing, but the store keeps them. */
export class UnfinishedUploads {
  readonly #storeName: string;
  readonly #root: string;
  readonly #requests: S3Requests;
  readonly #deps: StoreDeps;
  readonly #own = new Set<OwnUpload>();
  #cleanedUpMs: Milliseconds = -Infinity;

  /** @param root the key prefix, which is empty or ends with `/` */
  constructor(storeName: string, root: string, requests: S3Requests, deps: StoreDeps) {
    this.#storeName = storeName;
    this.#root = root;
    this.#requests = requests;
    this.#deps = deps;
  }

  /** Runs a write, and aborts its upload unless the write completed it. */
  async during(name: string, write: (upload: OwnUpload) => Promise<boolean>): Promise<boolean> {
    const upload: OwnUpload = { name };
    this.#own.add(upload);
    try {
      return await write(upload);
    } finally {
      // A failure here must not hide the error that ended the upload.
      if (upload.abort !== undefined) await this.#abort(this.#root + name, upload.abort).catch(() => {});
      this.#own.delete(upload);
    }
  }

  /** Aborts the uploads in progress, although the store's signal has canceled all other requests. */
  async abortOwn(): Promise<void> {
    await Promise.allSettled(Array.from(
      this.#own,
      ({ name, abort }) =>
        abort && this.#abort(this.#root + name, { ...abort, signal: AbortSignal.timeout(STOP_MS_MAX) }),
    ));
  }

  /** Once a day, aborts uploads that are too old to be in progress. Failures, such as missing permissions, are ignored. */
  async abortStale(): Promise<void> {
    const nowMs = this.#deps.clock.wallMs();
    if (nowMs - this.#cleanedUpMs < CLEANUP_INTERVAL_MS) return;
    this.#cleanedUpMs = nowMs;
    for (const { key, uploadId, begunMs } of await this.#list(this.#root).catch(() => [])) {
      if (nowMs - begunMs > UNFINISHED_MS_MAX) {
        await this.#abort(key, { query: { uploadId } }).catch(() => {});
      }
    }
  }

  /** Aborts the uploads of all archive files that this process is not writing. */
  async abortOthers(): Promise<void> {
    let uploads = await this.#list(this.#root);
    // MinIO treats the prefix as a whole key, but lists all uploads without one. Other stores may deny that request.
    if (uploads.length === 0 && this.#root !== "") uploads = await this.#list("").catch(noneIfDenied);
    for (const { key, uploadId } of uploads) {
      const isOwn = this.#own.values().some(({ name }) => this.#root + name === key);
      if (!isOwn) await this.#abort(key, { query: { uploadId } });
    }
  }

  async #abort(key: string, abort: Abort): Promise<void> {
    const what = `abort the upload of ${key.slice(this.#root.length)} to ${this.#storeName}`;
    await this.#requests.send(what, { method: "DELETE", key, accepts: [404], ...abort });
  }

  /** Returns the open uploads of this archive's files. */
  async #list(prefix: string): Promise<OpenUpload[]> {
    const what = `list the multipart uploads in ${this.#storeName}`;
    const found: OpenUpload[] = [];
    for (let count = 0, markers = {}; count < PAGES_MAX; count++) {
      const query = { uploads: "", prefix, ...markers };
      const { body } = await this.#requests.send(what, { method: "GET", query });
      const page = readUploads(new TextDecoder().decode(body));
      if (page === undefined) throw archiveFailed(what, "the response is not a complete listing of uploads");
      for (const upload of page.uploads) if (this.#isArchiveFile(upload.key)) found.push(upload);
      if (page.next === undefined) return found;
      markers = page.next;
    }
    throw archiveFailed(what, `the listing has more than ${PAGES_MAX} pages; abort the bucket's old uploads`);
  }

  #isArchiveFile(key: string): boolean {
    return key.startsWith(this.#root) && parseFileName(key.slice(this.#root.length)) !== undefined;
  }
}

function noneIfDenied(error: unknown): OpenUpload[] {
  if (error instanceof Error && error.cause instanceof Rejection && error.cause.status === 403) return [];
  throw error;
}
