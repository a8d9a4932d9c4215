/** Runs Debian's WordPress on PHP's built-in server, with a minimal client for cookies, forms and the REST API. */
import { fail } from "node:assert/strict";
import { eventually } from "../cluster/process_cluster.ts";
import { freePorts } from "../support/free_ports.ts";
import { run } from "./foreign_programs.ts";

const PACKAGES = ["wordpress", "wordpress-theme-twentytwentythree"];
export const ADMIN = { name: "ann", password: "correct horse battery" };

/** Returns a wp-config.php that blocks external requests and logs database errors. */
function configuration(mysqlPort: number, log: string): string {
  const constants = {
    DB_NAME: "wp",
    DB_USER: "wp",
    DB_PASSWORD: "",
    DB_HOST: `127.0.0.1:${mysqlPort}`,
    DB_CHARSET: "utf8mb4",
    DB_COLLATE: "",
    WP_HTTP_BLOCK_EXTERNAL: true,
    AUTOMATIC_UPDATER_DISABLED: true,
    DISABLE_WP_CRON: true,
    WP_DEBUG: true,
    WP_DEBUG_DISPLAY: false,
    WP_DEBUG_LOG: log,
  };
  return [
    "<?php",
    ...Object.entries(constants).map(([name, value]) => `define('${name}', ${JSON.stringify(value)});`),
    "$table_prefix = 'wp_';",
    "if (!defined('ABSPATH')) define('ABSPATH', __DIR__ . '/');",
    "require_once ABSPATH . 'wp-settings.php';",
  ].join("\n");
}

/** Unpacks WordPress and returns its directory. On failure, prints the reason and returns undefined. */
export async function installWordPress(): Promise<string | undefined> {
  const directory = await Deno.makeTempDir({ prefix: "walraft-wordpress-" });
  try {
    await run("php", "-r", "exit(extension_loaded('mysqli') ? 0 : 1);");
    await run(
      "sh",
      "-c",
      'cd "$0" && { apt-get download "$@" || { apt-get update && apt-get download "$@"; }; } && for i in *.deb; do dpkg -x "$i" .; done',
      directory,
      ...PACKAGES,
    );
    return directory;
  } catch (error) {
    console.error(
      `SKIPPED: WordPress needs php-cli, php-mysql and Debian's archive: ${String(error).slice(0, 300)}`,
    );
    await Deno.remove(directory, { recursive: true });
    return undefined;
  }
}

export class WordPress implements AsyncDisposable {
  readonly directory: string;
  readonly url: string;
  readonly #log: string;
  readonly #server: Deno.ChildProcess;
  readonly #cookies = new Map<string, string>();
  #nonce = "";

  constructor(directory: string, port: number, log: string, server: Deno.ChildProcess) {
    this.directory = directory;
    this.url = `http://127.0.0.1:${port}`;
    this.#log = log;
    this.#server = server;
  }

  /** @param installed the directory returned by {@link installWordPress} */
  static async start(installed: string, mysqlPort: number): Promise<WordPress> {
    const directory = `${installed}/usr/share/wordpress`;
    const log = `${installed}/errors.log`;
    await Deno.writeTextFile(`${directory}/wp-config.php`, configuration(mysqlPort, log));
    const port = freePorts(1);
    const server = new Deno.Command("php", {
      args: [
        "-d",
        "opcache.enable_cli=1",
        "-d",
        "sendmail_path=/bin/true",
        "-S",
        `127.0.0.1:${port}`,
        "-t",
        directory,
      ],
      stdout: "null",
      stderr: "null",
    }).spawn();
    const wordPress = new WordPress(directory, port, log, server);
    await eventually(
      "PHP responds",
      async () => (await wordPress.page("/readme.html")).includes("WordPress"),
    );
    return wordPress;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.kill("SIGKILL");
    await this.#server.status;
  }

  async #fetch(path: string, init: RequestInit = {}): Promise<Response> {
    const headers = new Headers(init.headers);
    headers.set("cookie", [...this.#cookies].map(([name, value]) => `${name}=${value}`).join("; "));
    const response = await fetch(new URL(path, this.url), { ...init, headers, redirect: "manual" });
    for (const cookie of response.headers.getSetCookie()) {
      const [, name, value] = /^([^=]+)=([^;]*)/.exec(cookie)!;
      this.#cookies.set(name!, value!);
    }
    return response;
  }

  /** Fetches a page, following redirects. */
  async page(path: string, init: RequestInit = {}): Promise<string> {
    const response = await this.#fetch(path, init);
    const text = await response.text();
    const next = response.headers.get("location");
    if (next !== null) return await this.page(next);
    return response.ok ? text : fail(`${path}: ${response.status} ${text.slice(0, 2000)}`);
  }

  async submit(path: string, fields: Record<string, string>): Promise<string> {
    return await this.page(path, { method: "POST", body: new URLSearchParams(fields) });
  }

  async logIn(): Promise<void> {
    await this.page("/wp-login.php");
    await this.submit("/wp-login.php", { log: ADMIN.name, pwd: ADMIN.password, testcookie: "1" });
    this.#nonce = await this.page("/wp-admin/admin-ajax.php?action=rest-nonce");
  }

  /** Calls the REST API that the post editor uses. */
  // deno-lint-ignore no-explicit-any -- tests inspect these untyped JSON responses field by field
  async api(method: string, route: string, body?: unknown, headers: HeadersInit = {}): Promise<any> {
    const isFile = body instanceof Uint8Array;
    const response = await this.#fetch(`/?rest_route=/wp/v2/${route}`, {
      method,
      headers: {
        "x-wp-nonce": this.#nonce,
        ...(isFile ? {} : { "content-type": "application/json" }),
        ...headers,
      },
      ...(body === undefined ? {} : { body: isFile ? body as BodyInit : JSON.stringify(body) }),
    });
    const text = await response.text();
    if (!response.ok) fail(`${method} ${route}: ${response.status} ${text.slice(0, 2000)}`);
    return JSON.parse(text);
  }

  /** Returns the logged database errors, which WordPress does not show on its pages. */
  async refusedStatements(): Promise<string> {
    const log = await Deno.readTextFile(this.#log).catch(() => "");
    return log.split("\n").filter((line) => line.includes("WordPress database error")).join("\n");
  }
}
