/**
 * Serves the web console at `/console/`: one page, a script and a stylesheet. These files reveal nothing but
 * the node addresses, because the console loads all data from the API.
 */
import type { HttpExtension, HttpRequest, HttpResponse } from "./http/http_message.ts";
import { type ConsoleFile, loadConsoleFiles } from "./console_files.ts";

const PATH = "/console/";

/** Matches gzip in an accept-encoding header, unless it has q=0. */
const TAKES_GZIP = /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/i;

const TO_CONSOLE: HttpResponse = { status: 302, headers: [`location: ${PATH}`, "vary: accept"], body: [] };

type ConsoleRequest = Pick<HttpRequest, "method" | "path" | "headers">;

interface ConsoleOptions {
  readonly random: { bytes(length: number): Uint8Array };
  /** Returns the origins of all nodes, so that the console page can fail over to another node. */
  readonly origins: () => readonly string[];
}

export class ConsolePages implements HttpExtension {
  readonly name = "console";
  readonly isPublic = true;
  readonly #options: ConsoleOptions;
  #files: Promise<ReadonlyMap<string, ConsoleFile>> | undefined;

  constructor(options: ConsoleOptions) {
    this.#options = options;
  }

  /** Returns undefined if the path does not belong to the console. */
  serve({ method, path, headers }: ConsoleRequest): Promise<HttpResponse> | undefined {
    if (method !== "GET" && method !== "HEAD") return undefined;
    // If the client accepts HTML, treat it as a browser and redirect it. Other clients get the API's root
    // response.
    const isVisit = path === "/" && (headers.get("accept") ?? "").includes("text/html");
    if (isVisit || path === "/console") return Promise.resolve(TO_CONSOLE);
    if (!path.startsWith(PATH)) return undefined;
    return path === PATH ? Promise.resolve(this.#page()) : this.#file(path.slice(PATH.length), headers);
  }

  async #file(name: string, headers: HttpRequest["headers"]): Promise<HttpResponse> {
    this.#files ??= loadConsoleFiles();
    this.#files.catch(() => this.#files = undefined);
    const file = (await this.#files).get(name);
    if (file === undefined) {
      return { status: 404, headers: ["content-type: text/plain"], body: ["not found\n"] };
    }
    // Browsers revalidate on every visit and download the file again only if it changed.
    const always = [`etag: W/${file.tag}`, "cache-control: no-cache", "vary: accept-encoding"];
    if (headers.get("if-none-match")?.includes(file.tag)) return { status: 304, headers: always, body: [] };
    const takesGzip = TAKES_GZIP.test(headers.get("accept-encoding") ?? "");
    return {
      status: 200,
      headers: [
        ...always,
        `content-type: ${file.contentType}`,
        ...(takesGzip ? ["content-encoding: gzip"] : []),
        "x-content-type-options: nosniff",
      ],
      body: [takesGzip ? file.gzipped : file.plain],
    };
  }

  #page(): HttpResponse {
    const nonce = btoa(String.fromCharCode(...this.#options.random.bytes(16)));
    const policy = [
      "default-src 'none'",
      "script-src 'self'",
      `style-src 'self' 'nonce-${nonce}'`,
      "img-src 'self' data:",
      ["connect-src 'self'", ...this.#options.origins().filter(canBeInPolicy)].join(" "),
      "base-uri 'none'",
      "form-action 'none'",
      "frame-ancestors 'none'",
    ];
    return {
      status: 200,
      headers: [
        "content-type: text/html; charset=utf-8",
        `content-security-policy: ${policy.join("; ")}`,
        "referrer-policy: no-referrer",
        "x-content-type-options: nosniff",
        "cache-control: no-store",
      ],
      body: [pageFor(nonce)],
    };
  }
}

/** Content Security Policy has no syntax for IPv6 addresses. Browsers ignore such addresses and log a warning. */
function canBeInPolicy(origin: string): boolean {
  return !origin.includes("[");
}

function pageFor(nonce: string): string {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>walraft</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="console.css">
<script type="module" src="console.js"></script>
</head>
<body data-nonce="${nonce}">
<noscript>The console needs JavaScript. Without it, use walraft shell and walraft status.</noscript>
<div id="app"></div>
</body>
</html>
`;
}
