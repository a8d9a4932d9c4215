/**
 * While `files upload --replace` runs, `directory.format` is a text with its start time. Every release then rejects
 * the database, and the time gives the names of the copies that undo the replacement.
 */
import { databasesIn } from "../../base/mounts/mount_options_text.ts";
import type { MountRecord } from "../../service/mounts.ts";
import { undoneName } from "../../base/names/undone_name.ts";
import { DirectoryError } from "./errors.ts";
import { FILES_FORMAT } from "./stored_format.ts";

const PREFIX = `${FILES_FORMAT}, with the unfinished replacement `;

/** The mount's databases are a mixture of their former and their new content. */
export class UnfinishedReplacement extends DirectoryError {
  constructor(readonly record: MountRecord, readonly startedMs: number) {
    super(
      `the replacement of the files in ${record.database} has not finished. If it was interrupted, repeat ` +
        `walraft files upload --replace, or undo it with: ${undoCommand(record, startedMs)}`,
    );
  }
}

export function replacementMark(startedMs: number): string {
  return PREFIX + startedMs;
}

/** Returns undefined unless the value of `directory.format` is a replacement's mark. */
export function replacementStartOf(format: unknown): number | undefined {
  if (typeof format !== "string" || !format.startsWith(PREFIX)) return undefined;
  const time = format.slice(PREFIX.length);
  return /^\d{1,14}$/.test(time) ? Number(time) : undefined;
}

/** Pairs each database with the name of its copy. The files come last, so their mark outlasts an interrupted undo. */
export function keptCopies(record: MountRecord, startedMs: number): [database: string, kept: string][] {
  const taken = new Set<string>();
  return databasesIn(record).reverse().map((database) => {
    // Long names are truncated, so several can have the same start.
    let count = 1;
    while (taken.has(undoneName(database, startedMs, count))) count++;
    const kept = undoneName(database, startedMs, count);
    taken.add(kept);
    return [database, kept];
  });
}

export function undoCommand(record: MountRecord, startedMs: number): string {
  const steps = keptCopies(record, startedMs).map(([database, kept], at) =>
    at === 0 ? `${database} --to ${kept}` : `--with ${database}=${kept}`
  );
  return `walraft rollback ${steps.join(" ")}`;
}
