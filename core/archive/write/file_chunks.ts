import type { View } from "../../pages/database.ts";
import type { ArchiveExecutors } from "../archive_executors.ts";
import type { LtxHeader } from "../ltx/header.ts";
import { pagesPerChunk } from "../ltx/packed_pages.ts";
import { LtxWriter } from "../ltx/writer.ts";
import type { ObjectChunks } from "../object_store.ts";
import type { PageSet } from "./page_set.ts";

/**
 * Files up to this size are built in memory. Their view can then be closed before the upload, so a slow
 * upload does not block log compaction.
 */
const BYTES_IN_MEMORY = 1024 * 1024;

export interface FileChunks {
  readonly chunks: ObjectChunks;
  /** Whether the file is fully buffered, so that the view is no longer needed. */
  readonly isComplete: boolean;
}

/**
 * Prepares an archive file for upload.
 * @param pages the pages to include, or "all" for every page of the view
 */
export async function makeFile(
  pool: Pick<ArchiveExecutors, "pages">,
  view: View,
  header: LtxHeader,
  pages: PageSet | "all",
): Promise<FileChunks> {
  const rest = packAll(pool, view, header, pages);
  const begun: Uint8Array[] = [];
  for (let bytes = 0; bytes <= BYTES_IN_MEMORY;) {
    const { done, value } = await rest.next();
    if (done === true) return { chunks: begun, isComplete: true };
    begun.push(value);
    bytes += value.length;
  }
  return { chunks: joined(begun, rest), isComplete: false };
}

async function* joined(
  begun: readonly Uint8Array[],
  rest: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  yield* begun;
  yield* rest;
}

async function* packAll(
  pool: Pick<ArchiveExecutors, "pages">,
  view: View,
  header: LtxHeader,
  pages: PageSet | "all",
): AsyncGenerator<Uint8Array> {
  const { pageCount, pageSize } = header;
  const countMax = pagesPerChunk(pageSize);
  const writer = new LtxWriter(header);
  yield writer.head;
  const numbers = pages === "all" ? everyPage(pageCount, countMax) : pages.chunks(pageCount, countMax);
  for (const chunk of numbers) yield writer.add(await pool.pages.packPages(view, chunk, writer.crc));
  yield* writer.end();
}

function* everyPage(pageCount: number, countMax: number): Generator<Uint32Array> {
  for (let first = 1; first <= pageCount; first += countMax) {
    yield Uint32Array.from({ length: Math.min(countMax, pageCount + 1 - first) }, (_, at) => first + at);
  }
}
