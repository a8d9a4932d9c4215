/** Runs `walraft mount` as a process, with the permissions that its launchers grant. */
import { fail } from "node:assert/strict";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { PERMISSIONS, V8_FLAGS } from "../../net/cli/self_command.ts";
import { eventually, PRESENT_PROGRAM, type ProcessCluster } from "../cluster/process_cluster.ts";
import { isMissing, skipsTests } from "../support/installed_program.ts";
import type { Fault } from "./faulty_mount.ts";

const FAULTY_PROGRAM = fileURLToPath(new URL("faulty_mount.ts", import.meta.url));

/** Whether to skip the tests that need a real mount. */
export async function lacksFuse() {
  if (Deno.build.os !== "linux") return true;
  if (!existsSync("/dev/fuse")) return skipsTests('/dev/fuse does not exist; run "modprobe fuse"');
  return await isMissing("fusermount3", { command: "apt-get install fuse3" }) ||
    await isMissing("sqlite3", { command: "apt-get install sqlite3", version: /^3/ });
}

export interface MountSettings {
  /** The directory's name next to the nodes' directories. The default is the database's name. */
  readonly directory?: string;
  readonly args?: readonly string[];
  readonly env?: Record<string, string>;
  readonly cwd?: string;
  readonly isFaulty?: boolean;
  /** The program and its leading arguments. */
  readonly launcher?: readonly string[];
}

/** A mount that replicates `app.db`. */
export class MountProcess {
  readonly directory: string;
  readonly file: string;
  readonly pid: number;
  /** The exit code. It resolves once the command's processes have also closed their output. */
  readonly ended: Promise<number>;
  log = "";
  readonly #child: Deno.ChildProcess;
  #hasExited = false;
  #hasEnded = false;

  static async start(cluster: ProcessCluster, database: string, settings: MountSettings = {}) {
    const mount = new MountProcess(cluster, database, settings);
    await mount.logged(/Mounted/);
    return mount;
  }

  constructor(readonly cluster: ProcessCluster, readonly database: string, settings: MountSettings = {}) {
    this.directory = `${cluster.directory}/${settings.directory ?? database}`;
    this.file = `${this.directory}/app.db`;
    this.fault = "";
    const entry = settings.isFaulty ? FAULTY_PROGRAM : PRESENT_PROGRAM;
    const [program, ...leading] = settings.launcher ??
      [Deno.execPath(), "run", ...PERMISSIONS, V8_FLAGS, "--allow-ffi", entry];
    const urls = cluster.nodes.map(({ url }) => url).join();
    this.#child = new Deno.Command(program!, {
      args: [
        ...leading,
        "mount",
        this.directory,
        `--replicate=app.db=${database}`,
        `--url=${urls}`,
        ...settings.args ?? [],
      ],
      env: { FAULT_FILE: `${this.directory}.fault`, ...settings.env },
      cwd: settings.cwd ?? Deno.cwd(),
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    this.pid = this.#child.pid;
    this.ended = this.#watch();
  }

  set fault(fault: Fault) {
    Deno.writeTextFileSync(`${this.directory}.fault`, fault);
  }

  async logged(pattern: RegExp) {
    await eventually(
      `the mount logs ${pattern}`,
      () => Promise.resolve(pattern.test(this.log) || this.#hasEnded),
    );
    return pattern.exec(this.log) ?? fail(`The mount exited before it logged ${pattern}:\n${this.log}`);
  }

  /** Runs a query in the cluster, and formats the rows as the sqlite3 shell does. */
  async stored(sql: string): Promise<string> {
    const { body } = await this.cluster.running[0]!.request("POST", `/v1/databases/${this.database}/query`, {
      sql,
    });
    return body.rows?.map((row: unknown[]) => row.join("|")).join("\n") ?? fail(JSON.stringify(body));
  }

  signal(signal: Deno.Signal) {
    if (!this.#hasExited) this.#child.kill(signal);
  }

  stop(signal: Deno.Signal = "SIGTERM") {
    this.signal("SIGCONT");
    this.signal(signal);
    return this.ended;
  }

  async [Symbol.asyncDispose]() {
    await this.stop();
    // A killed mount stays attached.
    await new Deno.Command("fusermount3", { args: ["-uzq", this.directory] }).output();
  }

  async #watch() {
    const collected = [this.#child.stdout, this.#child.stderr].map(async (stream) => {
      for await (const text of stream.pipeThrough(new TextDecoderStream())) this.log += text;
    });
    const { code } = await this.#child.status;
    this.#hasExited = true;
    await Promise.all(collected);
    this.#hasEnded = true;
    return code;
  }
}
