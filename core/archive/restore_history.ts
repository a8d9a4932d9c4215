import type { Milliseconds } from "../base/ids.ts";
import type { LtxHeader } from "./ltx/header.ts";
import { SNAPSHOT_LEVEL } from "./names.ts";
import { onePerNumber, type StoredFile, type StoredFiles } from "./restore_files.ts";

const MINUTE_MS = 60_000;

/**
 * The levels to list, and how far back to list each one. Level 0 stays small, because a busy database's
 * level-0 files are replaced by merged files after an hour. For older history, the coarser levels are enough.
 */
const LEVELS: readonly { readonly level: number; readonly agoMsMax: Milliseconds }[] = [
  { level: SNAPSHOT_LEVEL, agoMsMax: Infinity },
  { level: 0, agoMsMax: Infinity },
  { level: 3, agoMsMax: Infinity },
  { level: 2, agoMsMax: 14 * 60 * MINUTE_MS },
  { level: 1, agoMsMax: 70 * MINUTE_MS },
];

const CONCURRENT_HEADER_READS = 16;

interface ArchivedChange {
  /** The header of the last state in the time step. */
  readonly header: LtxHeader;
  /** The archived size of the step's changes, which approximates how much changed. */
  readonly bytes: number;
}

/**
 * Returns the times at which a database changed, according to the archive. At most one change is reported per
 * time step.
 * @param steps the end times of the steps, in ascending order; changes after the last step are ignored
 */
export async function archivedChanges(
  files: StoredFiles,
  steps: readonly Milliseconds[],
): Promise<ArchivedChange[]> {
  const untilMs = steps.at(-1) ?? 0;
  const known: StoredFile[] = [];
  for (const { level, agoMsMax } of LEVELS) {
    const before = known.findLast(({ writtenMs }) => writtenMs <= untilMs - agoMsMax);
    const after = known.find(({ writtenMs }) => writtenMs > untilMs);
    for (const file of await files.list(level, before?.last, after?.last)) known.push(file);
    known.sort((a, b) => a.last - b.last);
  }
  const changes = new Map<number, StepChange>();
  let step = 0;
  for (const file of onePerNumber(known)) {
    while (file.writtenMs > (steps[step] ?? Infinity)) step++;
    if (step === steps.length) break;
    // A snapshot's size is not counted, because it includes unchanged pages.
    const bytes = file.level === SNAPSHOT_LEVEL && file.last > 1 ? 0 : file.bytes;
    changes.set(step, { file, bytes: (changes.get(step)?.bytes ?? 0) + bytes });
  }
  return await withHeaders(files, [...changes.values()]);
}

interface StepChange {
  readonly file: StoredFile;
  readonly bytes: number;
}

async function withHeaders(files: StoredFiles, changes: readonly StepChange[]): Promise<ArchivedChange[]> {
  const found: ArchivedChange[] = [];
  for (let at = 0; at < changes.length; at += CONCURRENT_HEADER_READS) {
    const some = changes.slice(at, at + CONCURRENT_HEADER_READS).map(async ({ file, bytes }) => {
      try {
        return { header: await files.header(file), bytes };
      } catch (error) {
        // Omit a corrupt file, since its state cannot be restored.
        if (files.damaged.has(file.name)) return undefined;
        throw error;
      }
    });
    for (const each of (await Promise.all(some)).filter((change) => change !== undefined)) found.push(each);
  }
  return found;
}
