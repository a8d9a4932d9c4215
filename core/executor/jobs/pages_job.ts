import { FilePages } from "../../archive/files/file_pages.ts";
import { findDifference, packPages } from "../../archive/files/pack_pages.ts";
import type { PageNumber } from "../../base/ids.ts";
import type { Disk } from "../../base/ports.ts";
import { toBytes } from "../../codec/frames.ts";
import type { LogPageSource } from "../../pages/log_page_source.ts";
import type { PageAtIndex, PagesJob } from "../messages.ts";

/** The result of a `compare` job. */
export interface Difference {
  readonly pageNumber: PageNumber | null;
}

/**
 * @returns the raw pages for `read` and `versions`, a serialized `PackedPages` for `pack`, or a serialized `Difference` for
 * `compare`
 */
export function runPagesJob(
  job: Exclude<PagesJob, { kind: "code" }>,
  source: LogPageSource,
  disk: Disk,
): Uint8Array {
  if (job.kind === "read") return readPages(source, job.first, job.count);
  if (job.kind === "versions") return readVersions(source, job.versions);
  const pages = new FilePages(source, job.shape);
  if (job.kind === "pack") return toBytes(packPages(pages, job.pageNumbers, job.crc));
  const file = disk.openFile(job.file, "read");
  try {
    const pageNumber = findDifference(pages, file, job.first, job.count) ?? null;
    return toBytes({ pageNumber } satisfies Difference);
  } finally {
    file.close();
  }
}

function readPages(source: LogPageSource, first: PageNumber, count: number): Uint8Array {
  const { pageSize } = source;
  const bytes = new Uint8Array(count * pageSize);
  for (let i = 0; i < count; i++) {
    source.readPage(first + i, bytes.subarray(i * pageSize, (i + 1) * pageSize));
  }
  return bytes;
}

/** Moves the source to other indexes, so the caller must restore its index. */
function readVersions(source: LogPageSource, versions: readonly PageAtIndex[]): Uint8Array {
  const { pageSize } = source;
  const bytes = new Uint8Array(versions.length * pageSize);
  versions.forEach(({ pageNumber, index }, i) => {
    source.at = index;
    source.readPage(pageNumber, bytes.subarray(i * pageSize, (i + 1) * pageSize));
  });
  return bytes;
}
