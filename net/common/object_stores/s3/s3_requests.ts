/** Requests to S3 and its like: signed, and repeated while that may help. */
import { AwsV4Signer } from "aws4fetch";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { archiveFailed, type StoreDeps } from "../store_deps.ts";
import type { AwsSettings } from "./aws_settings.ts";
import { readError, textOf } from "./s3_responses.ts";

export interface S3Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** Undefined: it is about the bucket. */
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array<ArrayBuffer>;
  /** The store refuses the request when it arrives more than 15 minutes after this. Undefined: each attempt has its own time. */
  readonly signedMs?: Milliseconds;
  /** Answers with an error that the caller understands. */
  readonly accepts?: readonly number[];
}

export interface S3Response {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

const RETRIED_STATUSES: ReadonlySet<number> = new Set([408, 409, 429, 500, 502, 503, 504]);
/** With status 400: the body came too slowly. */
const RETRIED_CODES: ReadonlySet<string> = new Set(["RequestTimeout"]);
/** Keys that are valid for some hours are replaced in the file that they come from. */
const OLD_KEYS_CODES: ReadonlySet<string> = new Set(["ExpiredToken", "InvalidToken", "InvalidAccessKeyId"]);
const REGION_DEFAULT = "us-east-1";
/** Answers that are longer are no errors. */
const ERROR_BYTES_MAX = 64 * 1024;
/** What a slow line still carries. */
const BYTES_PER_MS_MIN = 64;

const decoder = new TextDecoder();

export class S3Requests {
  readonly #bucket: string;
  readonly #readSettings: () => AwsSettings;
  readonly #deps: StoreDeps;
  readonly #client: Deno.HttpClient | undefined;
  #settings: AwsSettings;
  #region: string;

  constructor(bucket: string, readSettings: () => AwsSettings, deps: StoreDeps) {
    this.#bucket = bucket;
    this.#readSettings = readSettings;
    this.#deps = deps;
    this.#settings = readSettings();
    this.#region = this.#settings.region ?? REGION_DEFAULT;
    const { authority } = this.#settings;
    this.#client = authority === undefined ? undefined : Deno.createHttpClient({ caCerts: [authority] });
  }

  /**
   * Rejects with NodeError `archive_failed`.
   *
   * @param what for its message: `write shop/0000/….ltx to s3://bucket`
   */
  async send(what: string, request: S3Request): Promise<S3Response> {
    for (let attempt = 1;; attempt++) {
      const problem = await this.#attempt(request);
      if ("status" in problem) return problem;
      const { reason, mayPass, cause } = problem;
      this.#deps.signal?.throwIfAborted();
      if (!mayPass || attempt === LIMITS.archiveAttemptsMax) throw archiveFailed(what, reason, cause);
      await this.#pause(attempt);
    }
  }

  async #attempt(request: S3Request): Promise<S3Response | Problem> {
    const [{ accessKeyId }, signedRegion] = [this.#settings, this.#region];
    let result: S3Response;
    try {
      result = await this.#exchange(request);
    } catch (cause) {
      const reason = `${this.#urlOf(undefined).host} cannot be reached (${causeOf(cause)})`;
      return { reason, mayPass: true, cause };
    }
    const { status, body, headers } = result;
    // Stores that work on a request for long begin their answer before they know its end.
    const isDone = status < 300 && request.method !== "POST";
    const text = isDone ? "" : decoder.decode(body.subarray(0, ERROR_BYTES_MAX));
    const error = readError(text);
    const code = error?.code ?? "";
    const isExpected = request.accepts?.includes(status) && code !== "NoSuchBucket";
    if (status < 300 && error === undefined || isExpected) return result;
    const region = headers.get("x-amz-bucket-region") ?? textOf(text, "Region");
    if (status !== 403 && region !== undefined && region !== signedRegion) {
      this.#region = region;
      return { reason: `the bucket is in the region ${region}; set AWS_REGION`, mayPass: true };
    }
    const reason = `the store answers ${status}${error === undefined ? "" : ` ${code} (${error.message})`}`;
    const mayPass = status < 300 || RETRIED_STATUSES.has(status) || RETRIED_CODES.has(code) ||
      OLD_KEYS_CODES.has(code) && this.#hasOtherKeysThan(accessKeyId);
    return { reason: reason + adviceFor(code), mayPass };
  }

  async #exchange({ method, key, query = {}, headers = {}, body, signedMs }: S3Request): Promise<S3Response> {
    const url = this.#urlOf(key);
    // Not `searchParams`, which writes a space as `+`: stores disagree on what that means.
    url.search = Object.entries(query).map((pair) => pair.map(encodeURIComponent).join("=")).join("&");
    const hash = new Uint8Array(await crypto.subtle.digest("SHA-256", body ?? new Uint8Array()));
    const { accessKeyId, secretAccessKey, sessionToken } = this.#settings;
    const signed = await new AwsV4Signer({
      method,
      url: url.href,
      headers: { ...headers, "x-amz-content-sha256": hash.toHex() },
      accessKeyId,
      secretAccessKey,
      ...(sessionToken === undefined ? {} : { sessionToken }),
      service: "s3",
      region: this.#region,
      datetime: new Date(signedMs ?? this.#deps.clock.wallMs()).toISOString().replace(/[:-]|\.\d{3}/g, ""),
    }).sign();
    const limit = new AbortController();
    const bytesMax = Math.max(body?.length ?? 0, method === "GET" ? LIMITS.archivePieceBytesMax : 0);
    const limitMs = LIMITS.archiveAnswerMsMax + bytesMax / BYTES_PER_MS_MIN;
    const forget = this.#deps.clock.after(
      limitMs,
      () => limit.abort(new Error("it does not answer in time")),
    );
    const { signal } = this.#deps;
    try {
      const response = await fetch(signed.url, {
        method,
        headers: signed.headers,
        redirect: "manual",
        signal: signal === undefined ? limit.signal : AbortSignal.any([signal, limit.signal]),
        ...(body === undefined ? {} : { body }),
        ...(this.#client === undefined ? {} : { client: this.#client }),
      });
      return { status: response.status, headers: response.headers, body: await response.bytes() };
    } finally {
      forget();
    }
  }

  #urlOf(key: string | undefined): URL {
    return objectUrl({ endpoint: this.#settings.endpoint, region: this.#region }, this.#bucket, key);
  }

  /** Another request may have read them already. */
  #hasOtherKeysThan(rejected: string): boolean {
    try {
      const { accessKeyId, secretAccessKey, sessionToken } = this.#readSettings();
      this.#settings = { ...this.#settings, accessKeyId, secretAccessKey, sessionToken };
    } catch {
      // The file is being written anew. The refusal of the store says what is wrong.
    }
    return this.#settings.accessKeyId !== rejected;
  }

  /** Random, so that all who were refused at once do not come back at once. */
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
 * Amazon's buckets have hosts of their own, unless a dot in the name keeps it from being on a certificate.
 *
 * @param key undefined: the bucket itself
 */
export function objectUrl(
  { endpoint, region }: { readonly endpoint: string | undefined; readonly region: string },
  bucket: string,
  key: string | undefined,
): URL {
  const amazon = `s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
  const base = endpoint === undefined && !bucket.includes(".")
    ? `https://${bucket}.${amazon}`
    : `${endpoint?.replace(/\/+$/, "") ?? `https://${amazon}`}/${bucket}`;
  return new URL(key === undefined ? base : `${base}/${key.split("/").map(encodeURIComponent).join("/")}`);
}

interface Problem {
  readonly reason: string;
  /** It may be gone at the next attempt. */
  readonly mayPass: boolean;
  readonly cause?: unknown;
}

/** `fetch` hides the reason below an error that only says that there is one. */
function causeOf(error: unknown): string {
  const inner = error instanceof Error && error.cause !== undefined ? error.cause : error;
  return inner instanceof Error ? inner.message : String(inner);
}

function adviceFor(code: string): string {
  switch (code) {
    case "NoSuchBucket":
      return "; make the bucket first";
    case "RequestTimeTooSkewed":
      return "; set the clock of this machine, unless it was suspended meanwhile";
    case "InvalidAccessKeyId":
    case "SignatureDoesNotMatch":
    case "ExpiredToken":
      return "; check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or ~/.aws/credentials";
    case "AccessDenied":
      return "; the keys need the rights to list, read, write and delete objects there";
    default:
      return "";
  }
}
