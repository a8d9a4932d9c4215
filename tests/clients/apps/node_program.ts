/**
 * Installs npm applications in `data/apps` unless they are already there, and runs them. Environment
 * variables supply their settings.
 */
import { fail } from "node:assert/strict";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { skipsTests } from "../../support/installed_program.ts";

const ROOT = fileURLToPath(new URL("../../../data/apps/", import.meta.url));
const NODE_VERSION_MIN = 26;

/** Returns whether to run the tests that need a recent Node. See `skipsTests`. */
export async function hasNode(): Promise<boolean> {
  const { stdout } = await new Deno.Command("node", { args: ["--version"] }).output();
  const [, version = "0"] = /v(\d+)/.exec(new TextDecoder().decode(stdout)) ?? [];
  if (Number(version) >= NODE_VERSION_MIN) return true;
  return !skipsTests(`needs Node ${NODE_VERSION_MIN} on the PATH, but found ${version}`);
}

export function appDirectory(name: string): string {
  return `${ROOT}${name}`;
}

/**
 * @param script a shell script to run in an empty directory
 * @returns the directory, which later runs reuse until the script changes
 */
export async function installOnce(name: string, script: string): Promise<string> {
  const directory = appDirectory(name);
  const record = `${directory}/installed`;
  if (existsSync(record) && await Deno.readTextFile(record) === script) return directory;
  await Deno.remove(directory, { recursive: true }).catch(() => {});
  await Deno.mkdir(directory, { recursive: true });
  console.error(`Installing ${name} in ${directory}; this takes a few minutes`);
  const { success } = await new Deno.Command("sh", { args: ["-ec", script], cwd: directory, stdout: "null" })
    .output();
  if (!success) fail(`${name} could not be installed`);
  await Deno.writeTextFile(record, script);
  return directory;
}

interface StartOptions {
  readonly directory: string;
  /** Defaults to `node`. */
  readonly program?: string;
  readonly args: string[];
  readonly url: string;
  readonly path: string;
  readonly env: Record<string, string>;
}

/** A running application, with a minimal HTTP client that handles cookies and JSON. */
export class NodeProgram implements AsyncDisposable {
  readonly url: string;
  readonly #child: Deno.ChildProcess;
  readonly #output: Promise<string>;
  readonly headers = new Headers({ "content-type": "application/json" });

  constructor(url: string, child: Deno.ChildProcess) {
    this.url = url;
    this.#child = child;
    this.#output = Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()])
      .then((texts) => texts.join(""));
  }

  /** Starts the program and waits until a request for `path` succeeds. */
  static async start(
    options: StartOptions,
  ): Promise<NodeProgram> {
    const { directory, program: command = "node", args, url, path, env } = options;
    const child = new Deno.Command(command, { args, cwd: directory, env, stdout: "piped", stderr: "piped" })
      .spawn();
    const program = new NodeProgram(url, child);
    let hasEnded = false;
    child.status.then(() => hasEnded = true);
    while (!hasEnded && !await program.#responds(path)) {
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
    if (hasEnded) fail(`${args.join(" ")} ended: ${(await program.#output).slice(-4000)}`);
    return program;
  }

  async #responds(path: string): Promise<boolean> {
    try {
      const response = await fetch(`${this.url}${path}`);
      await response.body?.cancel();
      return response.ok;
    } catch {
      return false;
    }
  }

  async page(path: string): Promise<string> {
    return await (await fetch(`${this.url}${path}`)).text();
  }

  // deno-lint-ignore no-explicit-any -- tests inspect these untyped JSON responses field by field
  async call(method: string, path: string, body?: unknown): Promise<any> {
    const response = await fetch(`${this.url}${path}`, {
      method,
      headers: this.headers,
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    if (!response.ok) fail(`${method} ${path}: ${response.status} ${text.slice(0, 2000)}`);
    const [cookie] = response.headers.getSetCookie();
    if (cookie !== undefined) this.headers.set("cookie", cookie.split(";")[0]!);
    return text.startsWith("{") ? JSON.parse(text) : text;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.status;
    await this.#output;
  }
}
