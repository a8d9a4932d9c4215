/** Compares two databases. An executor runs this job like a query. */
import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Disk, DiskFile } from "../../base/ports.ts";
import { toBytes } from "../../codec/frames.ts";
import { encodeFields } from "../../sql/results/plain_fields.ts";
import { compareDatabases } from "../../sql/diff/compare_databases.ts";
import type { ComparisonOptions } from "../../sql/diff/compared_database.ts";
import type { DiffPlace, DiffTask } from "../../sql/diff/diff_types.ts";
import { fileSource, type PageSource } from "../../sql/page_source.ts";
import type { EncodedFields, ResultFormat } from "../../sql/values.ts";
import type { FileSize } from "../pool/job.ts";
import type { OpenReaders } from "../process/open_readers.ts";

/** A `.db` file in the data directory. */
export interface DatabaseFile extends FileSize {
  readonly file: string;
}

export interface DiffJob {
  readonly sides: readonly [from: DiffJobSide, to: DiffJobSide];
  readonly task: DiffTask;
}

export type DiffJobSide = { readonly databaseId: DatabaseId; readonly viewIndex: LogIndex } | DatabaseFile;

/** A `DiffResult` whose response is encoded. */
export interface EncodedDiff {
  readonly fields: EncodedFields;
  readonly unlisted: readonly DiffPlace[];
}

interface DiffJobDeps extends ComparisonOptions {
  readonly readers: Pick<OpenReaders, "pagesAt">;
  readonly disk: Disk;
}

/** @returns a serialized `EncodedDiff` */
export async function runDiffJob(
  { sides: [from, to], task }: DiffJob,
  format: ResultFormat,
  deps: DiffJobDeps,
): Promise<Uint8Array> {
  const files: DiskFile[] = [];
  const open = (side: DiffJobSide): PageSource => {
    if (!("file" in side)) return deps.readers.pagesAt(side.databaseId, side.viewIndex);
    files.push(deps.disk.openFile(side.file, "read"));
    return fileSource(files.at(-1)!, side.pageSize, side.pageCount);
  };
  try {
    const { answer, unlisted } = await compareDatabases([open(from), open(to)], task, deps);
    const fields = encodeFields(answer, format);
    if (fields.bytes.length > LIMITS.resultBytesMax) throw tooLarge();
    return toBytes({ fields, unlisted } satisfies EncodedDiff);
  } finally {
    for (const file of files) file.close();
  }
}

function tooLarge(): NodeError {
  const limit = { name: "result_bytes", value: LIMITS.resultBytesMax };
  const message = `Cannot return the schema differences: they exceed ${limit.value} bytes; ` +
    "compare one table at a time";
  return new NodeError("result_too_large", message, { limit });
}
