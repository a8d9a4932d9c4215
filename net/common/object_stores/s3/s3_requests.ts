/** Signs requests to S3-compatible stores and retries transient failures. */
import { AwsV4Signer } from "aws4fetch";
import { createHash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { causeOf } from "../../../../core/base/thrown.ts";
import { outgoingFetch } from "../../fetch/proxy_bypass.ts";
import { timedFetch, type WholeResponse } from "../../fetch/timed_fetch.ts";
import { type TrustingFetch, trustingFetch } from "../../fetch/trusting_fetch.ts";
import { archiveFailed, type StoreDeps } from "../store_deps.ts";
import { amazonS3Url } from "./amazon_endpoints.ts";
import type { AwsSettings } from "./aws_settings.ts";
import type { AwsKeys } from "./credential_source.ts";
import { isTransientFailure, KeyCache } from "./key_cache.ts";
import { signForGoogle } from "./google_signature.ts";
import { RequestLimits } from "./request_limits.ts";
import { readError, textOf } from "./s3_responses.ts";
import { certificateAdvice, storeAdvice } from "./store_advice.ts";

/** Hashing this many bytes takes about 2 ms. Web Crypto has no MD5, so the main thread computes the hash. */
const MD5_SLICE_BYTES = 1024 * 1024;

export interface S3Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** The object key, or undefined for a request on the bucket. */
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array<ArrayBuffer>;
  /**
   * The signing time. The store rejects a request that arrives more than 15 minutes later. Defaults to the
   * time of each attempt.
   */
  readonly signedMs?: Milliseconds;
  /** The signature scheme, if it is not Amazon's. */
  readonly signature?: "google";
  /** Whether to send the body without a `Content-MD5` header. */
  readonly omitsMd5?: boolean;
  /** Error statuses that are returned to the caller instead of thrown. */
  readonly accepts?: readonly number[];
  /**
   * Any of these XML elements confirms success. A store sends status 200 before a slow request ends, and may then
   * abort it.
   */
  readonly confirmedBy?: readonly string[];
  /** Replaces the store's signal, for a request that is sent while the node stops. */
  readonly signal?: AbortSignal;
}

export type S3Response = WholeResponse;

/** The cause of an `archive_failed` error for a request that the store rejected. */
export class Rejection extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

const ABSENT_CODES: ReadonlySet<string> = new Set(["NoSuchKey", "NoSuchUpload"]);
const RETRIED_STATUSES: ReadonlySet<number> = new Set([408, 409, 429, 500, 502, 503, 504]);
/** S3 sends `RequestTimeout` with status 400 when the request body arrived too slowly. */
const RETRIED_CODES: ReadonlySet<string> = new Set(["RequestTimeout"]);
/** After these statuses or error codes, the credentials are refreshed, because their source may now have new keys. */
const OLD_KEYS_STATUSES: ReadonlySet<number> = new Set([401, 403]);
const OLD_KEYS_CODES: ReadonlySet<string> = new Set([
  "ExpiredToken",
  "InvalidToken",
  "InvalidTokenId",
  "InvalidAccessKeyId",
  "TokenRefreshRequired",
]);
const REGION_DEFAULT = "us-east-1";
/** A region becomes part of the signed header, which `fetch` quotes in its error if it is invalid. */
const REGION = /^[ -~]*$/;
/** Some stores quote the request's `Authorization` header in their error message. */
const SIGNED_HEADER = /(?:AWS4|GOOG4)-HMAC-SHA256 +Credential=[^<]*/g;
/** Only this much of a response body is searched for an error. */
const ERROR_BYTES_MAX = 64 * 1024;

const decoder = new TextDecoder();

export class S3Requests {
  readonly #bucket: string;
  readonly #keys: KeyCache;
  readonly #deps: StoreDeps;
  readonly #fetch: TrustingFetch;
  readonly #settings: AwsSettings;
  readonly #limits = new RequestLimits();
  #region: string;

  constructor(bucket: string, readSettings: () => AwsSettings, deps: StoreDeps) {
    this.#bucket = bucket;
    this.#deps = deps;
    this.#settings = readSettings();
    this.#region = this.#settings.region ?? REGION_DEFAULT;
    const { authority } = this.#settings;
    this.#fetch = authority === undefined ? outgoingFetch : trustingFetch(authority);
    this.#keys = new KeyCache(this.#settings, readSettings, { ...deps, authority });
  }

  /**
   * Sends a request with retries. Rejects with an `archive_failed` NodeError.
   *
   * @param what the action for the error message, such as `write shop/0000/….ltx to s3://bucket`
   */
  async send(what: string, request: S3Request): Promise<S3Response> {
    // Amazon S3 requires this checksum for bulk deletes, and for writes to a bucket with Object Lock.
    const { body, omitsMd5 } = request;
    const checksum = body === undefined || omitsMd5 ? {} : { "content-md5": await contentMd5(body) };
    const complete = { ...request, headers: { ...request.headers, ...checksum } };
    for (let attempt = 1;; attempt++) {
      const problem = await this.#attempt(complete, attempt);
      if ("status" in problem) return problem;
      const { reason, isTransient, cause } = problem;
      this.#deps.signal?.throwIfAborted();
      if (!isTransient || attempt === LIMITS.archiveAttemptsMax) throw archiveFailed(what, reason, cause);
      await this.#pause(attempt);
    }
  }

  async #attempt(request: S3Request, attempt: number): Promise<S3Response | Problem> {
    let keys: AwsKeys;
    try {
      keys = await this.#keys.current();
    } catch (cause) {
      return { reason: (cause as Error).message, isTransient: isTransientFailure(cause), cause };
    }
    const signedRegion = this.#region;
    let result: S3Response;
    try {
      result = await this.#exchange(request, keys, attempt);
    } catch (cause) {
      const reason = `${this.#urlOf(undefined).host} cannot be reached (${causeOf(cause)})`;
      return { reason: reason + certificateAdvice(reason), isTransient: true, cause };
    }
    const { status, body, headers } = result;
    // A slow POST can send status 200 first and then report an error in the body.
    const isDone = status < 300 && request.method !== "POST";
    const text = isDone ? "" : decoder.decode(body.subarray(0, ERROR_BYTES_MAX)).replace(SIGNED_HEADER, "…");
    const error = readError(text);
    const code = error?.code ?? "";
    // A proxy's own 404 page does not mean that the object is absent.
    const isExpected = request.accepts?.includes(status) && (status !== 404 || ABSENT_CODES.has(code));
    if (isExpected) return result;
    if (status < 300 && error === undefined) {
      const { confirmedBy } = request;
      if (confirmedBy === undefined) return result;
      // An error can have the same elements. `readError` misses one that is cut off, or follows much padding.
      const whole = decoder.decode(body);
      if (!/<Error\b/.test(whole) && confirmedBy.some((name) => whole.includes(name))) return result;
      return {
        reason: `the store returned ${status} without ${confirmedBy.join(" or ")}`,
        isTransient: true,
      };
    }
    const region = headers.get("x-amz-bucket-region") ?? textOf(text, "Region");
    if (status !== 403 && region !== undefined && REGION.test(region) && region !== signedRegion) {
      this.#region = region;
      return { reason: `the bucket is in the region ${region}; set AWS_REGION`, isTransient: true };
    }
    const reason = `the store returned ${status}${error === undefined ? "" : ` ${code} (${error.message})`}`;
    const isTransient = status < 300 || RETRIED_STATUSES.has(status) || RETRIED_CODES.has(code) ||
      (OLD_KEYS_STATUSES.has(status) || OLD_KEYS_CODES.has(code)) && await this.#keys.replace(keys);
    const advice = storeAdvice(request, status, error) ?? adviceFor(code);
    return { reason: reason + advice, isTransient, cause: new Rejection(status, reason) };
  }

  async #exchange(request: S3Request, keys: AwsKeys, attempt: number): Promise<S3Response> {
    const { method, key, query = {}, headers = {}, body, signedMs } = request;
    const url = this.#urlOf(key);
    // `searchParams` would encode a space as `+`, which stores interpret inconsistently.
    url.search = Object.entries(query).map((pair) => pair.map(encodeURIComponent).join("=")).join("&");
    const hash = new Uint8Array(await crypto.subtle.digest("SHA-256", body ?? new Uint8Array()));
    const { accessKeyId, secretAccessKey, sessionToken } = keys;
    const signedAt = new Date(signedMs ?? this.#deps.clock.wallMs());
    const datetime = signedAt.toISOString().replace(/[:-]|\.\d{3}/g, "");
    const unsigned = { method, url: url.href, accessKeyId, secretAccessKey, region: this.#region, datetime };
    const signed = request.signature === "google"
      ? signForGoogle({ ...unsigned, headers, bodyHash: hash.toHex() })
      : await new AwsV4Signer({
        ...unsigned,
        headers: { ...headers, "x-amz-content-sha256": hash.toHex() },
        ...(sessionToken === undefined ? {} : { sessionToken }),
        service: "s3",
      }).sign();
    const { clock } = this.#deps;
    const signal = request.signal ?? this.#deps.signal ?? null;
    const init = { method, headers: signed.headers, signal, ...(body === undefined ? {} : { body }) };
    const startMs = clock.nowMs();
    const record = (): void => this.#limits.record(request, clock.nowMs() - startMs);
    const send: TrustingFetch = (url, init) =>
      this.#fetch(url, init).then((response) => {
        // The store rejects a retry quickly, however slow the first write was.
        if (response.status !== 412) record();
        return response;
      }, (error) => {
        if (init.signal?.aborted) record();
        throw error;
      });
    return await timedFetch(send, clock, new URL(signed.url), init, this.#limits.of(request, attempt));
  }

  #urlOf(key: string | undefined): URL {
    return objectUrl({ ...this.#settings, region: this.#region }, this.#bucket, key);
  }

  /** Backs off with jitter, so that requests that failed together do not retry together. */
  #pause(attempt: number): Promise<void> {
    const { clock, random, signal } = this.#deps;
    const longest = LIMITS.archivePauseMsMin * 3 ** (attempt - 1);
    return new Promise((resolve, reject) => {
      const onAbort = () => {
        forget();
        reject(signal?.reason);
      };
      const forget = clock.after(longest * (0.5 + random.next() / 2), () => {
        signal?.removeEventListener("abort", onAbort);
        resolve();
      });
      signal?.addEventListener("abort", onAbort, { once: true });
    });
  }
}

/**
 * Returns the URL of an object. By default, the bucket goes in the host name for Amazon S3, and in the path for
 * other stores. The bucket always goes in the path if the endpoint is an IP address, or if the bucket name
 * contains a dot, because such a host name would fail certificate verification.
 * @param key the object key, or undefined to get the URL of the bucket
 */
export function objectUrl(
  { endpoint, region, variant, addressing }: Pick<AwsSettings, "endpoint" | "variant" | "addressing"> & {
    readonly region: string;
  },
  bucket: string,
  key: string | undefined,
): URL {
  const root = endpoint?.replace(/\/+$/, "") ?? amazonS3Url(region, variant);
  const isVirtual = (addressing === undefined ? endpoint === undefined : addressing === "virtual") &&
    !bucket.includes(".") && !/^(\[.*\]|[\d.]+)$/.test(new URL(root).hostname);
  const base = isVirtual ? root.replace("://", `://${bucket}.`) : `${root}/${bucket}`;
  return new URL(key === undefined ? base : `${base}/${key.split("/").map(encodeURIComponent).join("/")}`);
}

interface Problem {
  readonly reason: string;
  /** Whether a retry may succeed. */
  readonly isTransient: boolean;
  readonly cause?: unknown;
}

function adviceFor(code: string): string {
  switch (code) {
    case "NoSuchBucket":
      return "; create the bucket first";
    case "RequestTimeTooSkewed":
      return "; check this machine's clock, or retry if the process was suspended";
    case "InvalidAccessKeyId":
    case "SignatureDoesNotMatch":
    case "ExpiredToken":
      return "; check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or ~/.aws/credentials";
    case "AccessDenied":
      return "; the credentials need permission to list, read, write and delete objects at this location";
    default:
      return "";
  }
}

/** Returns the `Content-MD5` header value for a body, without blocking the event loop on a large body. */
async function contentMd5(body: Uint8Array): Promise<string> {
  const hash = createHash("md5");
  for (let at = 0; at < body.length; at += MD5_SLICE_BYTES) {
    if (at > 0) await setImmediate();
    hash.update(body.subarray(at, at + MD5_SLICE_BYTES));
  }
  return hash.digest("base64");
}
