/**
 * Syncs projects whenever their files change. It polls their metadata instead of using file system events,
 * which are lost when an editor saves by rename, when a directory is replaced, and on many container mounts.
 */
import { statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Project } from "./project.ts";

const POLL_MS = 100;
/** If a module cannot be bundled, its imports are unknown, so it is retried after this many polls. */
const RETRY_POLLS = 10;

/** Runs until `signal` is aborted, and then rejects. */
export async function watchProjects(
  projects: readonly Project[],
  onReady: () => void,
  signal: AbortSignal,
): Promise<never> {
  // Metadata is read before each sync, so that a change during the sync causes another one.
  let known = projects.flatMap((project) => project.paths());
  let synced = stampOf(known);
  for (const project of projects) await project.sync(true);
  onReady();
  for (let last = synced, polls = 1;; polls++) {
    await sleep(POLL_MS, undefined, { signal });
    const paths = projects.flatMap((project) => project.paths());
    const stamp = stampOf(paths);
    // An editor may save in several steps, so wait until two polls agree.
    const isSettled = stamp === last;
    last = stamp;
    const isRetryDue = polls >= RETRY_POLLS && projects.some((project) => project.hasUnknownImports);
    if (!isSettled || (stamp === synced && !isRetryDue)) continue;
    const isEdited = stampOf(known) !== synced;
    [known, synced, polls] = [paths, stamp, 0];
    for (const project of projects) await project.sync(isEdited);
  }
}

function stampOf(paths: readonly string[]): string {
  return paths.map((path) => {
    try {
      const { ino, size, mtimeMs, ctimeMs } = statSync(path);
      return `${path} ${ino} ${size} ${mtimeMs} ${ctimeMs}`;
    } catch {
      return path;
    }
  }).join("\n");
}
