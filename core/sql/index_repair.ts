/** Rebuilds the indexes of an uploaded file that differ from what this SQLite computes, or names their repair. */
import { quoteName } from "../sql_text/quote_name.ts";
import { type DifferingIndex, rebuildInOneTransaction } from "./index_check.ts";
import { onCopy, type OpenedFile } from "./opened_file.ts";
import { isExternallyWritten } from "./page_source.ts";
import type { PageImage } from "./writer/wal_memory.ts";

/** The main thread writes one part of the changed pages at a time. */
const PART_BYTES = 256 * 1024;

/** Rebuilds the indexes that every SQLite program computes alike. `outcomes` has a warning for each index. */
export async function repairIndexes(
  file: OpenedFile,
  differing: readonly DifferingIndex[],
): Promise<{ readonly pageCount: number; readonly outcomes: readonly string[] }> {
  // Only its application may write a database that a mount has marked.
  const isMarked = isExternallyWritten(file.source);
  const names = differing
    .filter(({ isReplaceable, failure }) => !isMarked && !isReplaceable && failure === undefined)
    .map(({ name }) => name);
  let pageCount = file.source.pageCount();
  const shortage = names.length === 0 ? undefined : await onCopy(file, "REINDEX failed", (session, copy) => {
    const failure = rebuildInOneTransaction(session, names);
    if (failure !== undefined) return failure;
    pageCount = copy.pageCount;
    let part: PageImage[] = [];
    for (const page of copy.changedPages()) {
      if (part.push(page) * page.bytes.length < PART_BYTES) continue;
      file.onPages(part);
      part = [];
    }
    file.onPages(part);
  });
  const outcomes = differing.map((index) =>
    describeIndex(names.includes(index.name) ? { ...index, failure: shortage } : index, isMarked)
  );
  return { pageCount, outcomes };
}

function describeIndex({ table, name, isReplaceable, failure }: DifferingIndex, isMarked: boolean): string {
  const index = `the index ${name} of ${table}`;
  const repair = `run REINDEX ${quoteName(name)}${
    isMarked ? " in the application that mounts the database" : ""
  }`;
  if (failure !== undefined) {
    return `${index} could not be rebuilt (${failure}), and queries that use it can miss rows; ` +
      `fix the cause and ${repair}`;
  }
  if (!isReplaceable && !isMarked) {
    return `${index} was rebuilt, because this SQLite computes its entries differently`;
  }
  const condition = isReplaceable
    ? "unless your application replaces the functions or collations that it uses, "
    : "";
  return `${index} differs from what this SQLite computes, so queries that use it can miss rows; ${condition}${repair}`;
}
