import { parseHost } from "./url_host.ts";
import { URLSearchParams } from "./url_search_params.ts";

const DEFAULT_PORTS: { readonly [protocol: string]: string } = {
  "http:": "80",
  "https:": "443",
  "ws:": "80",
  "wss:": "443",
  "ftp:": "21",
  "file:": "",
};

/**
 * The ASCII characters that are percent-encoded in each part of a URL. Non-ASCII characters are always
 * encoded.
 */
const [IN_PATH, IN_QUERY, IN_HASH, IN_USER] = [
  /[\s"<>`#?{}^]/g,
  /[\s"<>#']/g,
  /[\s"<>`]/g,
  /[\s"<>`#?{}/:;=@[\\\]^|]/g,
];

/** Implements the WHATWG URL Standard, except that host names must be ASCII. */
export class URL {
  protocol = "";
  username = "";
  password = "";
  hostname = "";
  port = "";
  pathname = "";
  hash = "";
  #search = "";
  #hasHost = false;
  readonly searchParams: URLSearchParams;

  constructor(text: string | URL, base?: string | URL) {
    const url = String(text).trim().replace(/[\t\n\r]/g, "");
    if (!this.#parse(url, base === undefined ? undefined : new URL(base))) {
      throw Object.assign(new TypeError(`Invalid URL: '${url}'`), { code: "ERR_INVALID_URL" });
    }
    this.searchParams = new URLSearchParams(this.#search, () => {
      const params = String(this.searchParams);
      this.#search = params === "" ? "" : `?${params}`;
    });
  }

  static canParse(text: string | URL, base?: string | URL): boolean {
    return URL.parse(text, base) !== null;
  }

  static parse(text: string | URL, base?: string | URL): URL | null {
    try {
      return new URL(text, base);
    } catch {
      return null;
    }
  }

  get search(): string {
    return this.#search;
  }

  get host(): string {
    return this.port === "" ? this.hostname : `${this.hostname}:${this.port}`;
  }

  get origin(): string {
    return this.protocol in DEFAULT_PORTS && this.protocol !== "file:"
      ? `${this.protocol}//${this.host}`
      : "null";
  }

  get href(): string {
    const password = this.password === "" ? "" : `:${this.password}`;
    const user = this.username + password === "" ? "" : `${this.username}${password}@`;
    const host = this.#hasHost ? `//${user}${this.host}` : "";
    return `${this.protocol}${host}${this.pathname}${this.#search}${this.hash}`;
  }

  toString(): string {
    return this.href;
  }

  toJSON(): string {
    return this.href;
  }

  #parse(text: string, base: URL | undefined): boolean {
    const [, scheme, rest = ""] = /^(?:([a-z][a-z\d+.-]*:))?([^]*)$/i.exec(text) ?? [];
    this.protocol = scheme?.toLowerCase() ?? base?.protocol ?? "";
    if (this.protocol === "") return false;
    const isSpecial = this.protocol in DEFAULT_PORTS;
    const [, beforeQuery = "", query, hash] = /^([^?#]*)(\?[^#]*)?(#[^]*)?$/.exec(rest) ?? [];
    const path = isSpecial ? beforeQuery.replaceAll("\\", "/") : beforeQuery;
    this.#search = query === undefined || query === "?" ? "" : escape(query, IN_QUERY);
    this.hash = hash === undefined || hash === "#" ? "" : `#${escape(hash.slice(1), IN_HASH)}`;
    if (scheme !== undefined && isSpecial && this.protocol !== "file:") {
      return this.#parseHost(path.replace(/^\/*/, ""), isSpecial);
    }
    if (path.startsWith("//")) return this.#parseHost(path.slice(2), isSpecial);
    if (scheme !== undefined) {
      this.#hasHost = this.protocol === "file:";
      const isOpaque = !this.#hasHost && !path.startsWith("/");
      this.pathname = isOpaque
        ? path.replace(/[^\x20-\x7e]+/g, encodeURIComponent)
        : resolveDots(escape(path, IN_PATH), "/");
      return true;
    }
    return base !== undefined && this.#parseRelative(path, base, query !== undefined);
  }

  #parseRelative(path: string, base: URL, hasQuery: boolean): boolean {
    if (!base.pathname.startsWith("/")) return false;
    const { username, password, hostname, port } = base;
    Object.assign(this, { username, password, hostname, port });
    this.#hasHost = base.#hasHost;
    this.pathname = path === "" ? base.pathname : resolveDots(escape(path, IN_PATH), base.pathname);
    if (path === "" && !hasQuery) this.#search = base.#search;
    return true;
  }

  #parseHost(text: string, isSpecial: boolean): boolean {
    const [, user, host = "", port = "", path = ""] =
      /^(?:([^/]*)@)?(\[[\da-f:.]+\]|[^/:@]*)(?::(\d*))?(\/[^]*)?$/i.exec(text) ??
        [undefined, undefined, " "];
    const [, username = "", password = ""] = /^([^:]*):?([^]*)$/.exec(user ?? "") ?? [];
    this.username = escape(username, IN_USER);
    this.password = escape(password, IN_USER);
    const hostname = parseHost(host, isSpecial);
    this.hostname = hostname ?? "";
    this.port = port === "" || String(Number(port)) === DEFAULT_PORTS[this.protocol]
      ? ""
      : String(Number(port));
    this.pathname = path === "" && !isSpecial ? "" : resolveDots(escape(path, IN_PATH), "/");
    this.#hasHost = true;
    if (hostname === undefined || Number(port) > 65_535) return false;
    return host !== "" || (text === path && (!isSpecial || this.protocol === "file:"));
  }
}

function escape(text: string, characters: RegExp): string {
  return text.toWellFormed().replace(/[^\x21-\x7e]+/g, (part) => encodeURIComponent(part)).replace(
    characters,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );
}

function resolveDots(path: string, base: string): string {
  const parts = path.startsWith("/") || path === "" ? [] : base.split("/").slice(1, -1);
  const added = path.replace(/^\//, "").split("/");
  added.forEach((part, i) => {
    const dots = part.replace(/%2e/gi, ".");
    const isLast = i === added.length - 1;
    if (dots === "..") parts.pop();
    if (dots !== "." && dots !== "..") parts.push(part);
    else if (isLast) parts.push("");
  });
  return `/${parts.join("/")}`;
}
