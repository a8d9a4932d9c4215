/**
 * Measures a node's files and processes with standard Unix programs. They keep the work off the main thread,
 * and Deno cannot read /proc without `--allow-all`.
 */
import type { DirectoryUsage } from "../base/disk_usage.ts";
import type { HostUsage } from "../base/ports.ts";

/** Only a program on a hung file system takes this long. */
const RUN_MS_MAX = 120_000;

/** @param childIds the process IDs of the executors and serving processes */
export async function measureHost(dataDirectory: string, childIds: readonly number[]): Promise<HostUsage> {
  const children = childIds.map((id) => `/proc/${id}`);
  return {
    directory: await measureDirectory(dataDirectory, children),
    residentBytes: await measureMemory([`/proc/${Deno.pid}`, ...children]),
  };
}

async function measureDirectory(path: string, processes: string[]): Promise<DirectoryUsage | undefined> {
  const lines = await run("du", ["-k", "-d", "1", "."], path);
  const bytesOf = (name: string): number => sumKib(lines.filter((line) => line.endsWith(`\t${name}`)));
  if (bytesOf(".") === 0) return undefined;
  const [fileBytes, logBytes] = [bytesOf("./db"), bytesOf("./raft")];
  const namedTemporaryBytes = bytesOf("./tmp") + bytesOf("./snapshot");
  return {
    fileBytes,
    logBytes,
    temporaryBytes: namedTemporaryBytes + await measureUnlinkedFiles(processes),
    otherBytes: bytesOf(".") - fileBytes - logBytes - namedTemporaryBytes,
  };
}

async function measureUnlinkedFiles(processes: string[]): Promise<number> {
  if (processes.length === 0) return 0;
  const descriptors = processes.map((path) => `${path}/fd`);
  const isUnlinked = ["-maxdepth", "1", "-type", "f", "-links", "0"];
  // The inode number identifies a file that is open several times.
  return sumKib([...new Set(await run("find", ["-L", ...descriptors, ...isUnlinked, "-printf", "%k %i\n"]))]);
}

async function measureMemory(processes: string[]): Promise<number | undefined> {
  const lines = await run("grep", ["-h", "^Rss", ...processes.map((path) => `${path}/status`)]);
  // All processes map the same executable, so only the main process's file pages count.
  const shared = lines.find((line) => line.startsWith("RssFile"));
  if (shared === undefined) return undefined;
  return sumKib([shared, ...lines.filter((line) => line.startsWith("RssAnon"))]);
}

/** Returns the sum in bytes of each line's first number, which is in KiB. */
function sumKib(lines: readonly string[]): number {
  return lines.reduce((sum, line) => sum + 1024 * Number(/\d+/.exec(line)?.[0] ?? 0), 0);
}

/**
 * Returns a program's output lines, or none if it cannot run. The exit code is ignored, because files and
 * processes can disappear during a measurement.
 */
async function run(command: string, args: string[], cwd = "/"): Promise<string[]> {
  // Without this check, Deno would prompt on a terminal.
  if (Deno.permissions.querySync({ name: "run" }).state !== "granted") return [];
  try {
    const signal = AbortSignal.timeout(RUN_MS_MAX);
    const { stdout } = await new Deno.Command(command, { args, cwd, signal, stderr: "null" }).output();
    return new TextDecoder().decode(stdout).split("\n");
  } catch {
    return [];
  }
}
