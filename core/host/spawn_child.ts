import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { FIRST_TO_END } from "./child_command.ts";
import { childEnvironment } from "./child_environment.ts";
import { isServerLogQueued, writeLogLine } from "./server_log.ts";

export type ChildProcess = ChildProcessByStdio<Writable, Readable, Readable | null>;

/**
 * Starts one of a node's child processes. On failure, it throws, or returns a process that has no `pid` and
 * emits `error`.
 * @param variables additional environment variables
 */
export function spawnChild(command: readonly string[], variables?: Record<string, string>): ChildProcess {
  const start = ([program = "", ...words]: readonly string[]): ChildProcess => {
    const child = spawn(program, words, {
      cwd: workingDirectory(),
      env: { ...childEnvironment(), ...variables },
      stdio: ["pipe", "pipe", isServerLogQueued() ? "pipe" : "inherit"],
    }) as ChildProcess;
    if (child.pid !== undefined && child.stderr !== null) {
      createInterface(child.stderr).on("line", writeLogLine);
    }
    return child.on("error", () => {});
  };
  try {
    const child = start([...FIRST_TO_END, ...command]);
    if (child.pid !== undefined) return child;
  } catch {
    // The prefix is optional, and its shell may be missing or forbidden. Any other error recurs below.
  }
  return start(command);
}

/** Children inherit the working directory for relative paths, but Deno cannot start in a removed one. */
function workingDirectory(): string | undefined {
  try {
    Deno.cwd();
    return undefined;
  } catch {
    return "/";
  }
}
