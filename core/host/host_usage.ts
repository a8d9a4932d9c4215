/**
 * Measures a node's files and processes. Processes are measured with standard Unix programs, because Deno
 * cannot read /proc without `--allow-all`.
 */
import type { DirectoryUsage } from "../base/resources/disk_usage.ts";
import type { HostUsage } from "../base/ports.ts";
import { outputOf } from "./optional_program.ts";

/** The number of files that are measured concurrently, which bounds the work in one event loop turn. */
const FILES_PER_STEP = 32;
/** The unit of `FileInfo.blocks` on every file system. */
const STAT_BLOCK_BYTES = 512;
const PARTS: ReadonlyMap<string, keyof DirectoryUsage> = new Map([
  ["db", "fileBytes"],
  ["raft", "logBytes"],
  ["tmp", "temporaryBytes"],
  ["snapshot", "temporaryBytes"],
]);

/** @param childIds the process IDs of the executors and serving processes */
export async function measureHost(dataDirectory: string, childIds: readonly number[]): Promise<HostUsage> {
  const children = childIds.map((id) => `/proc/${id}`);
  return {
    directory: await measureDirectory(dataDirectory, children),
    residentBytes: await measureMemory([`/proc/${Deno.pid}`, ...children]),
  };
}

async function measureDirectory(path: string, processes: string[]): Promise<DirectoryUsage> {
  const usage = {
    fileBytes: 0,
    logBytes: 0,
    temporaryBytes: await measureUnlinkedFiles(processes),
    otherBytes: 0,
  };
  for await (const name of namesIn(path)) {
    usage[PARTS.get(name) ?? "otherBytes"] += await measureTree(`${path}/${name}`);
  }
  return usage;
}

/** Returns the disk space of a file or directory, or 0 if it has disappeared. Links are not followed. */
async function measureTree(path: string): Promise<number> {
  const info = await Deno.lstat(path).catch(() => undefined);
  let bytes = (info?.blocks ?? 0) * STAT_BLOCK_BYTES;
  if (!info?.isDirectory) return bytes;
  const step: Promise<unknown>[] = [];
  for await (const name of namesIn(path)) {
    step.push(measureTree(`${path}/${name}`).then((more) => bytes += more));
    if (step.length === FILES_PER_STEP) await Promise.all(step.splice(0));
  }
  await Promise.all(step);
  return bytes;
}

async function* namesIn(directory: string): AsyncGenerator<string> {
  try {
    for await (const { name } of Deno.readDir(directory)) yield name;
  } catch {
    // The directory has disappeared or, like lost+found, belongs to another user.
  }
}

async function measureUnlinkedFiles(processes: string[]): Promise<number> {
  if (processes.length === 0) return 0;
  const descriptors = processes.map((path) => `${path}/fd`);
  const isUnlinked = ["-maxdepth", "1", "-type", "f", "-links", "0"];
  const listed = await outputOf("find", [
    "-L",
    ...descriptors,
    ...isUnlinked,
    "-exec",
    "ls",
    "-Lisk",
    "{}",
    "+",
  ]);
  // The inode number identifies a file that is open several times.
  const sizes = new Map(listed.matchAll(/^ *(\d+) +(\d+) /gm).map(([, inode, kib]) => [inode, kib!]));
  return sumKib([...sizes.values()]);
}

async function measureMemory(processes: string[]): Promise<number | undefined> {
  const files = processes.map((path) => `${path}/status`);
  const lines = (await outputOf("grep", ["-h", "^Rss", ...files])).split("\n");
  // All processes map the same executable, so only the main process's file pages count.
  const shared = lines.find((line) => line.startsWith("RssFile"));
  if (shared === undefined) return undefined;
  return sumKib([shared, ...lines.filter((line) => line.startsWith("RssAnon"))]);
}

/** Returns the sum in bytes of each line's first number, which is in KiB. */
function sumKib(lines: readonly string[]): number {
  return lines.reduce((sum, line) => sum + 1024 * Number(/\d+/.exec(line)?.[0] ?? 0), 0);
}
