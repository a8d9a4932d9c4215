/**
 * A strict parser for HTTP/1.1 and 1.0 request heads (RFC 9112). To prevent request smuggling, it rejects
 * anything that two implementations could parse differently:
 * - a bare LF, a folded line, or a space before the colon
 * - a duplicate or malformed content-length or transfer-encoding header
 * - both of those headers in one request
 */
import { Buffer } from "node:buffer";
import { DIRECT_HEADER } from "../../../common/call_messages.ts";

/** The declared body length, or `chunked`. */
type BodyFraming = number | "chunked";

/** Some proxies still use HTTP/1.0, including Debian's nginx. */
export type HttpVersion = "1.0" | "1.1";

export interface RequestHead {
  /** The whole head, with one character per byte. */
  readonly text: string;
  readonly version: HttpVersion;
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly framing: BodyFraming;
  /**
   * Whether to close the connection after this request. An HTTP/1.0 connection is closed unless the client
   * requests keep-alive.
   */
  readonly wantsClose: boolean;
  readonly expectsContinue: boolean;
}

/** An invalid request head. The connection must close, because the start of the next request is unknown. */
export class HeadRejected extends Error {
  constructor(readonly status: 400 | 417 | 431 | 501 | 505, message: string) {
    super(message);
  }
}

const CR = 0x0d;
const LF = 0x0a;
const SPACE = 0x20;
const TAB = 0x09;
const COLON = 0x3a;
/** This header counts only in its exact form, which parsing loses. */
const DIRECT_LINE = `\r\n${DIRECT_HEADER.name}: ${DIRECT_HEADER.value}\r\n`;

/** Real clients send fewer headers than this. The limit bounds the cost of building each request's header map. */
export const HEADER_COUNT_MAX = 128;

const TOKEN_CHARACTERS = "!#$%&'*+-.^_`|~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/** A lookup table of the bytes allowed in a token, such as a method or header name. */
const IS_TOKEN = new Uint8Array(256);
for (const character of TOKEN_CHARACTERS) IS_TOKEN[character.charCodeAt(0)] = 1;

/** A lookup table of the bytes allowed in a header value: visible ASCII, space, tab and 0x80 to 0xff. */
const IS_VALUE = new Uint8Array(256).fill(1, SPACE);
IS_VALUE[TAB] = 1;
IS_VALUE[0x7f] = 0;

/** Headers that are ambiguous if repeated. */
const SINGLE_HEADERS = new Set([
  "host",
  "content-length",
  "transfer-encoding",
  "content-type",
  "authorization",
  "idempotency-key",
  "expect",
  "origin",
]);

/**
 * Finds the empty line that ends a request head.
 * @param from the start of the head, or the `resume` value from the previous call
 * @returns two positions. `end` is the position after the empty line, or -1 if that line has not arrived.
 * `resume` is the start of the first incomplete line.
 */
export function findHeadEnd(
  bytes: Uint8Array,
  from: number,
  limit: number,
): { readonly end: number; readonly resume: number } {
  let line = from;
  for (;;) {
    const lf = bytes.indexOf(LF, line);
    if (lf < 0 || lf >= limit) return { end: -1, resume: line };
    if (lf === line || bytes[lf - 1] !== CR) {
      throw new HeadRejected(400, "A line ends with LF instead of CRLF");
    }
    if (lf === line + 1) return { end: lf + 1, resume: line };
    line = lf + 1;
  }
}

/**
 * Parses the head in `bytes` from `start` to `end`, which is the position after its empty line. Throws
 * HeadRejected.
 */
export function parseHead(bytes: Uint8Array, start: number, end: number): RequestHead {
  // Decode the whole head once. Names and values are slices of this string, at the same offsets as in the
  // bytes.
  const text = Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString("latin1");
  const lineEnd = text.indexOf("\r\n");
  const { version, method, target, authority } = parseRequestLine(text, lineEnd);
  const headers = parseHeaders(bytes, text, start, lineEnd + 2, end - start - 2);
  if (version === "1.0") dropNewerHeaders(headers);
  else if (!headers.has("host")) throw new HeadRejected(400, "The host header is missing");
  // The host in the request target overrides the header (RFC 9112, 3.2.2).
  if (authority !== undefined) headers.set("host", authority);
  if (headers.has(DIRECT_HEADER.name) && !text.includes(DIRECT_LINE)) headers.delete(DIRECT_HEADER.name);
  const expect = headers.get("expect");
  if (expect !== undefined && expect.toLowerCase() !== "100-continue") {
    throw new HeadRejected(417, "The only expectation supported is 100-continue");
  }
  const mark = target.indexOf("?");
  const connection = headers.get("connection");
  return {
    text,
    version,
    method,
    path: mark < 0 ? target : target.slice(0, mark),
    query: mark < 0 ? "" : target.slice(mark + 1),
    headers,
    framing: parseFraming(headers),
    wantsClose: version === "1.0" ? !hasToken(connection, "keep-alive") : hasToken(connection, "close"),
    expectsContinue: expect !== undefined,
  };
}

/** Whether the bytes from `start` to `limit` begin with this head. */
export function repeatsHead({ text }: RequestHead, bytes: Uint8Array, start: number, limit: number): boolean {
  if (limit - start < text.length) return false;
  // Every byte is compared, because the head may hold the token of another client of the same proxy.
  let difference = 0;
  for (let at = 0; at < text.length; at++) difference |= bytes[start + at]! ^ text.charCodeAt(at);
  return difference === 0;
}

function parseRequestLine(
  text: string,
  lineEnd: number,
): Target & { readonly version: HttpVersion; readonly method: string } {
  const first = text.indexOf(" ");
  const second = text.indexOf(" ", first + 1);
  if (first <= 0 || second < 0 || second >= lineEnd) {
    throw new HeadRejected(400, "The request line is malformed");
  }
  const method = text.slice(0, first);
  for (let at = 0; at < first; at++) {
    if (IS_TOKEN[method.charCodeAt(at)] !== 1) throw new HeadRejected(400, "The method is not a token");
  }
  const version = parseVersion(text.slice(second + 1, lineEnd));
  return { version, method, ...parseTarget(method, text.slice(first + 1, second)) };
}

function parseVersion(version: string): HttpVersion {
  if (version === "HTTP/1.1") return "1.1";
  if (version === "HTTP/1.0") return "1.0";
  // A client that uses a later 1.x version understands a 1.1 response (RFC 9110, 2.5).
  if (/^HTTP\/1\.[0-9]$/.test(version)) return "1.1";
  if (/^HTTP\/[0-9]\.[0-9]$/.test(version)) {
    throw new HeadRejected(505, "Only HTTP/1.1 and 1.0 are supported");
  }
  throw new HeadRejected(400, "The request line is malformed");
}

/**
 * HTTP/1.0 does not define the upgrade and expect headers, so they are ignored. A transfer-encoding header is
 * rejected, because it makes the body length ambiguous.
 */
function dropNewerHeaders(headers: Map<string, string>): void {
  if (headers.has("transfer-encoding")) {
    throw new HeadRejected(400, "HTTP/1.0 does not support transfer-encoding");
  }
  headers.delete("upgrade");
  headers.delete("expect");
}

interface Target {
  readonly target: string;
  /** The host, if the target is in absolute form. */
  readonly authority?: string | undefined;
}

/** Parses a target in origin form, in absolute form (which proxies send) or as `*` (the server as a whole). */
function parseTarget(method: string, target: string): Target {
  if (!/^[\x21-\x7e]+$/.test(target) || target.includes("#")) {
    throw new HeadRejected(400, "The request target has a character that must be percent-encoded");
  }
  if (target.startsWith("/") || (target === "*" && method === "OPTIONS")) return { target };
  const absolute = /^https?:\/\/([^/?@]+)(?=[/?]|$)(.*)$/i.exec(target);
  if (absolute === null) throw new HeadRejected(400, "The request target must start with /");
  const [, authority, rest = ""] = absolute;
  return { target: rest.startsWith("/") ? rest : `/${rest}`, authority };
}

/** `at` and `until` are positions in `text`. Add `start` to get the corresponding positions in `bytes`. */
function parseHeaders(
  bytes: Uint8Array,
  text: string,
  start: number,
  at: number,
  until: number,
): Map<string, string> {
  const headers = new Map<string, string>();
  let count = 0;
  while (at < until) {
    if (++count > HEADER_COUNT_MAX) {
      throw new HeadRejected(431, `The request has more than ${HEADER_COUNT_MAX} headers`);
    }
    let nameEnd = at;
    while (IS_TOKEN[bytes[start + nameEnd] ?? 0] === 1) nameEnd++;
    if (nameEnd === at || bytes[start + nameEnd] !== COLON) {
      throw new HeadRejected(400, "A header line does not start with a name and a colon");
    }
    let valueStart = nameEnd + 1;
    while (isBlank(bytes[start + valueStart])) valueStart++;
    let lineEnd = valueStart;
    while (IS_VALUE[bytes[start + lineEnd] ?? 0] === 1) lineEnd++;
    if (bytes[start + lineEnd] !== CR || bytes[start + lineEnd + 1] !== LF) {
      throw new HeadRejected(400, "A header value has a control character");
    }
    let valueEnd = lineEnd;
    while (valueEnd > valueStart && isBlank(bytes[start + valueEnd - 1])) valueEnd--;
    addHeader(headers, text.slice(at, nameEnd).toLowerCase(), text.slice(valueStart, valueEnd));
    at = lineEnd + 2;
  }
  return headers;
}

function isBlank(byte: number | undefined): boolean {
  return byte === SPACE || byte === TAB;
}

function addHeader(headers: Map<string, string>, name: string, value: string): void {
  const before = headers.get(name);
  if (before === undefined) headers.set(name, value);
  else if (SINGLE_HEADERS.has(name)) throw new HeadRejected(400, `The ${name} header is repeated`);
  else headers.set(name, `${before}, ${value}`);
}

function parseFraming(headers: ReadonlyMap<string, string>): BodyFraming {
  const length = headers.get("content-length");
  const encoding = headers.get("transfer-encoding");
  if (encoding !== undefined) {
    if (length !== undefined) {
      throw new HeadRejected(400, "The request has both content-length and transfer-encoding");
    }
    if (encoding.toLowerCase() !== "chunked") {
      throw new HeadRejected(501, "The only transfer encoding supported is chunked");
    }
    return "chunked";
  }
  if (length === undefined) return 0;
  // Accept at most 15 digits, so that the length is a safe integer. A list such as `5, 5` is rejected even
  // though its lengths agree.
  if (!/^[0-9]{1,15}$/.test(length)) throw new HeadRejected(400, "The content-length is not a number");
  return Number(length);
}

export function hasToken(connection: string | undefined, name: string): boolean {
  if (connection === undefined) return false;
  return connection === name || connection.split(",").some((token) => token.trim().toLowerCase() === name);
}
