/** Connects a command to the process's streams, signals and environment. */
import { fstatSync, read } from "node:fs";
import { promisify } from "node:util";
import { programVersion } from "../../core/host/program_version.ts";
import { readOptionFile } from "../common/special_files.ts";
import type { CommandContext } from "./command.ts";
import { runCommandLine } from "./command_line.ts";
import { type Input, type Output, ReaderGone } from "./terminal/output.ts";
import { visibleLines } from "../common/visible_text.ts";
import { installedCommand, selfCommand } from "./self_command.ts";

const PEEK_BYTES = 256 * 1024;

const encoder = new TextEncoder();

function writeAll(stream: { writeSync(bytes: Uint8Array): number }, text: string): void {
  let bytes = encoder.encode(text);
  while (bytes.length > 0) bytes = bytes.subarray(stream.writeSync(bytes));
}

function failOutput(error: unknown): never {
  throw error instanceof Deno.errors.BrokenPipe ? new ReaderGone() : error;
}

function processOutput(): Output {
  const isTerminal = Deno.stdout.isTerminal();
  return {
    // Control characters are escaped only on a terminal. Redirected output, such as `.schema` or CSV, must
    // stay exact.
    stdout: (text) => {
      try {
        writeAll(Deno.stdout, isTerminal ? visibleLines(text) : text);
      } catch (error) {
        failOutput(error);
      }
    },
    stdoutBytes: async (bytes) => {
      for (let at = 0; at < bytes.length;) {
        at += await Deno.stdout.write(bytes.subarray(at)).catch(failOutput);
      }
    },
    stderr: (text) => {
      try {
        writeAll(Deno.stderr, text);
      } catch (error) {
        // A lost message must not stop a command between two of its steps.
        if (!(error instanceof Deno.errors.BrokenPipe)) throw error;
      }
    },
    isTerminal,
    isErrorTerminal: Deno.stderr.isTerminal(),
    get columns() {
      return isTerminal ? Deno.consoleSize().columns : undefined;
    },
  };
}

function processInput(signal: AbortSignal): Input {
  return {
    isTerminal: Deno.stdin.isTerminal(),
    // The signal lets Ctrl-C interrupt a read from an idle pipe.
    bytes: () => Deno.stdin.readable.pipeThrough(new TransformStream(), { signal }),
    peek: () => fstatSync(0).isFile() ? peekStandardInput() : undefined,
  };
}

async function* peekStandardInput(): AsyncGenerator<Uint8Array> {
  for (let position = 0;;) {
    const buffer = new Uint8Array(PEEK_BYTES);
    const { bytesRead } = await promisify(read)(0, buffer, 0, buffer.length, position);
    if (bytesRead === 0) return;
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

/**
 * Runs this process's command line and returns the exit code.
 * @param entry the URL of main.ts or of the bundle
 */
export async function runProgram(entry: string): Promise<number> {
  return await runCommandLine(Deno.args, processContext(entry, await programVersion(entry)));
}

function processContext(entry: string, version: string): CommandContext {
  const interrupted = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    Deno.addSignalListener(name, () => interrupted.abort(name));
  }
  const environment = Deno.env.toObject();
  const ownCommand = selfCommand(environment, Deno.execPath(), entry);
  return {
    output: processOutput(),
    input: processInput(interrupted.signal),
    environment,
    readFile: readOptionFile,
    signal: interrupted.signal,
    version,
    entry,
    selfCommand: ownCommand,
    installedCommand: installedCommand(environment) ?? ownCommand,
  };
}
