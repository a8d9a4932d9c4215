/** Recognizes the failures that a retry with the same URL cannot fix. */
import { WalraftError } from "../walraft_error.ts";
import type { ResponseHead } from "./transport/transport.ts";

/** Only this URL is unusable, so the call may still try the others. */
export class PermanentFailure extends WalraftError {}

/**
 * Whether the error shows that this URL serves no request until an operator acts, although other nodes may.
 * @param isConfigured whether the application named the URL. If its URLs belong to two clusters, the client cannot
 * know which one was meant, so the call fails.
 */
export function isUnusableUrl(error: WalraftError, isConfigured: boolean): boolean {
  const { code, status, message, details: { field } } = error;
  if (error instanceof PermanentFailure || code === "tls_error" || code === "origin_refused") return true;
  if (error.mayHaveCommitted) return false;
  if (code === "wrong_cluster") return !isConfigured;
  // Another program responded. Status 413 concerns the request, not the URL.
  if (code === "invalid_answer") return status >= 400 && status < 500 && status !== 413;
  return code === "bad_request" && (field === "host" || message.includes("this port requires TLS"));
}

/** The messages with which runtimes reject a request before sending it. */
const REJECTIONS: readonly RegExp[] = [
  // The Fetch standard blocks the ports of some other protocols.
  /^bad port$|Requests to port \d+ are blocked/,
  // An option is invalid, possibly one that a custom `fetch` added.
  /^Request constructor: |^Failed to execute 'fetch'|^Invalid redirect value|^Unsupported cache mode/,
  /'RequestInitializerDict' is not implemented/,
  // Deno lacks a permission.
  /^Requires net access/,
  // workerd restricts where and how often a worker may send requests.
  /^Disallowed operation called within global scope|^Too many subrequests/,
];

/** Browsers hide a redirect's status and location. */
export function isRedirect({ type, status }: { readonly type?: string; readonly status: number }): boolean {
  return type === "opaqueredirect" || [301, 302, 303, 307, 308].includes(status);
}

/** Only 301 and 308 are permanent. A proxy may send the others for a few seconds, for example during maintenance. */
export function redirectFailure(
  url: string,
  { status, headers }: ResponseHead,
  isWrite: boolean,
): WalraftError {
  // A proxy can also send 302 or 303 after it has forwarded the request.
  const mayHaveCommitted = isWrite && ![301, 307, 308].includes(status);
  const location = headers.get("location")?.replace(/[?#].*/, "") ?? "another address";
  const Failure = status === 301 || status === 308 ? PermanentFailure : WalraftError;
  return new Failure({
    code: "invalid_answer",
    message: `Cannot use ${url}: it redirects to ${location}, and the client does not follow redirects; ` +
      "connect to the final URL",
    retry: mayHaveCommitted ? "with_key" : "safe",
    mayHaveCommitted,
    status,
  });
}

/** Returns undefined unless the error proves that the runtime or a framework rejected the request. */
export function rejectionFailure(
  url: string,
  init: RequestInit,
  error: unknown,
  token: string | undefined,
): WalraftError | undefined {
  if (!(error instanceof Error)) return undefined;
  const { message } = error.cause instanceof Error ? error.cause : error;
  const isRejected = digestOf(error) !== undefined || REJECTIONS.some((pattern) => pattern.test(message)) ||
    constructionError(url, init) === error.message;
  if (!isRejected) return undefined;
  // The error for an invalid header quotes its value.
  const isBadToken = token !== undefined && /[^\x20-\x7e]/.test(token.trimEnd());
  const reason = isBadToken ? "the token contains invalid characters; use only printable ASCII" : message;
  return new PermanentFailure({
    code: "invalid_argument",
    message: `Cannot send a request to ${url}: ${reason}`,
    retry: "safe",
    mayHaveCommitted: false,
    cause: isBadToken ? undefined : error,
  });
}

/** `fetch` throws a TypeError both for invalid options and for network failures, but `Request` only for the former. */
function constructionError(url: string, init: RequestInit): string | undefined {
  try {
    new Request(url, { ...init, body: null });
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

function digestOf(error: unknown): string | undefined {
  const { digest } = Object(error) as { readonly digest?: unknown };
  return typeof digest === "string" ? digest : undefined;
}

/**
 * Copies the `digest` of an error's cause to the error. Next.js throws from `fetch` to stop prerendering a page,
 * and its build fails unless the error that reaches it has this property.
 */
export function keepingDigest<Thrown>(error: Thrown): Thrown {
  const digest = error instanceof Error ? digestOf(error.cause) : undefined;
  return digest === undefined ? error : Object.assign(error as Thrown & object, { digest });
}
