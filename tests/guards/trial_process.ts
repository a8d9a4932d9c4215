/** Runs tests in `trial.ts`, and replaces that process if an edit makes it hang or crash. */
import { type ChildProcess, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { TRIAL_VARIABLE } from "./switches.ts";
import type { Outcome, Request, Setup, TestName } from "./trial.ts";

const PROGRAM = fileURLToPath(new URL("trial.ts", import.meta.url));
/** An edit can make a loop allocate without end. */
const HEAP_LIMIT = "--v8-flags=--max-old-space-size=768";
/** This limit only detects a hang in the unedited source. */
const UNEDITED_MS_MAX = 600_000;

export class TrialProcess implements Disposable {
  readonly #setup: Setup;
  readonly #directory = Deno.makeTempDirSync({ prefix: "walraft-guards-" });
  #child: ChildProcess | undefined;

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  /** Starts a fresh process, and returns the tests that it found. */
  async start(): Promise<TestName[]> {
    this.#kill();
    this.#child = spawn(Deno.execPath(), ["run", "--allow-all", "--no-check", HEAP_LIMIT, PROGRAM], {
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      env: { ...Deno.env.toObject(), [TRIAL_VARIABLE]: this.#directory },
    });
    const tests = await this.#exchange<TestName[]>(this.#setup, UNEDITED_MS_MAX);
    if (tests === undefined) {
      throw new Error("Cannot load the tests; run them with deno task test to see why");
    }
    return tests;
  }

  async run(request: Request, limitMs = UNEDITED_MS_MAX): Promise<Outcome> {
    if (this.#child === undefined) await this.start();
    return await this.#exchange<Outcome>(request, limitMs) ?? { failure: "hang or crash", reached: [] };
  }

  [Symbol.dispose](): void {
    this.#kill();
    Deno.removeSync(this.#directory, { recursive: true });
  }

  #kill(): void {
    this.#child?.kill("SIGKILL");
    this.#child = undefined;
  }

  /** Resolves to undefined, and ends the process, if there is no response. */
  async #exchange<Response>(message: Setup | Request, limitMs: number): Promise<Response | undefined> {
    const child = this.#child;
    const { promise, resolve } = Promise.withResolvers<Response | undefined>();
    const timer = setTimeout(() => resolve(undefined), limitMs);
    child?.once("message", (response) => resolve(response as Response)).once(
      "exit",
      () => resolve(undefined),
    );
    child?.send(message);
    const response = await promise;
    clearTimeout(timer);
    child?.removeAllListeners("message").removeAllListeners("exit");
    if (response === undefined) this.#kill();
    return response;
  }
}
