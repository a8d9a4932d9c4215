import type { MessagePipe } from "../../../core/base/ports.ts";
import { allow, childCommand } from "../../../core/host/child_command.ts";
import { OWN_VERSION } from "../../../core/host/child_version.ts";
import type { ExecutorFile } from "../../../core/host/executor/executor_file.ts";
import { ProcessPipe } from "../../../core/host/process_pipe.ts";
import { type ChildProcess, spawnChild } from "../../../core/host/spawn_child.ts";
import type { Notice } from "../../../core/node/view_lending/view_messages.ts";
import { formatHostPort } from "../../common/host_port.ts";
import type { ServingSettings } from "./calls.ts";

/** The main process's handle on an operating system process. */
export interface Child {
  readonly processId: number;
  readonly pipe: MessagePipe;
  /** Resolves with the reason, after the process has exited and closed its sockets. */
  readonly exited: Promise<string>;
  setNotice(notice: Notice): void;
  kill(): void;
}

/**
 * Starts a serving process that can read the data directory, the engine and the certificate, and can use no
 * address but the HTTP port's. A compiled binary cannot narrow either permission.
 * @param program URL of main.ts or the bundle
 * @param file lets the next node kill a serving process that outlives this one, before it binds the port
 * @throws Error if the process cannot be created
 */
export function startServing(
  program: string,
  file: ExecutorFile,
  settings: Omit<ServingSettings, "record" | "nodeProcessId" | "nodeVersion">,
): Child {
  const { dataDirectory, engineFile, tls, http } = settings;
  const certificates = Object.values(tls?.files ?? {}).filter((path) => path !== undefined);
  const command = childCommand(program, [
    allow("read", dataDirectory, engineFile, ...certificates),
    `--allow-net=${formatHostPort(http)}`,
    "--unstable-net",
  ]);
  const record = file.take();
  if (record === undefined) {
    throw new Error(`${file.recordCount} child processes are running or still exiting`);
  }
  try {
    const given: ServingSettings = { ...settings, record, nodeProcessId: Deno.pid, nodeVersion: OWN_VERSION };
    const child = spawnChild([...command, "serving", JSON.stringify(given)]);
    if (child.pid === undefined) throw new Error("the operating system cannot create another process");
    file.started(record, child.pid);
    return connect(child, file, record);
  } catch (error) {
    file.ended(record);
    throw error;
  }
}

function connect(
  child: ChildProcess,
  file: ExecutorFile,
  record: number,
): Child {
  const { promise: exited, resolve } = Promise.withResolvers<string>();
  let hasRecord = true;
  child.on("close", (code, signal) => {
    hasRecord = false;
    file.ended(record);
    resolve(`ended with ${signal ?? `code ${code}`}`);
  });
  const kill = (): void => void child.kill("SIGKILL");
  const setNotice = (notice: Notice): void => {
    try {
      if (hasRecord) file.setWord(record, notice);
    } catch {
      // A full copy-on-write file system rejects even this write. The process must not read on without it.
      kill();
    }
  };
  return { processId: child.pid!, pipe: new ProcessPipe(child.stdout, child.stdin), exited, setNotice, kill };
}
