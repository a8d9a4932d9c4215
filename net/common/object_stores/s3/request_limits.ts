import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { FetchLimits } from "../../fetch/timed_fetch.ts";
import type { S3Request } from "./s3_requests.ts";

type Request = Pick<S3Request, "method" | "query" | "body">;

/** `fetch` does not report an upload's progress, so the first attempt assumes this rate. */
const BYTES_PER_MS = 1_024;
/** The last attempt waits 32 s for a response, and accepts 64 kB/s. */
const FACTOR_MAX = 16;
/** A slow link delays a larger upload much more than other requests. */
const SMALL_BYTES_MAX = 64 * 1024;
/**
 * S3 can take several minutes to complete a multipart upload, and sends whitespace meanwhile. The limit keeps a
 * faulty store from blocking the archive forever.
 */
const COMPLETION_MS_MAX = 30 * 60_000;

/**
 * Chooses the time limits of one store's requests. They start short, and double with each attempt. A store that is
 * always slow keeps longer limits, because the retry of a write cannot tell whether the first attempt succeeded.
 */
export class RequestLimits {
  /** The multiple of the shortest limit that each kind of request has recently needed. */
  readonly #factors = new Map<string, number>();

  /** @param attempt starts at 1 */
  of(request: Request, attempt: number): FetchLimits {
    if (request.method === "POST" && request.query?.uploadId !== undefined) {
      const waitMs = LIMITS.archiveAnswerMsMax;
      return { headersMs: waitMs, gapMs: waitMs, totalMs: COMPLETION_MS_MAX };
    }
    const factor = Math.min(FACTOR_MAX, Math.max(2 ** (attempt - 1), this.#factorOf(request)));
    const bytesMax = Math.max(request.body?.length ?? 0, LIMITS.archivePieceBytesMax);
    return {
      headersMs: factor * shortestMsOf(request.body?.length),
      gapMs: factor * LIMITS.storeSilenceMs,
      totalMs: FACTOR_MAX * shortestMsOf(bytesMax),
    };
  }

  /** Records how long a request waited for its response, or until it timed out. */
  record(request: Request, elapsedMs: Milliseconds): void {
    const needed = 2 * elapsedMs / shortestMsOf(request.body?.length);
    this.#factors.set(kindOf(request), Math.min(FACTOR_MAX, Math.max(needed, this.#factorOf(request) / 2)));
  }

  #factorOf(request: Request): number {
    return this.#factors.get(kindOf(request)) ?? 1;
  }
}

function shortestMsOf(bytes = 0): Milliseconds {
  return LIMITS.storeSilenceMs + bytes / BYTES_PER_MS;
}

function kindOf({ method, query, body }: Request): string {
  return `${method} ${query === undefined} ${(body?.length ?? 0) > SMALL_BYTES_MAX}`;
}
