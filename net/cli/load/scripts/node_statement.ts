import { closeSync, fstatSync, ftruncateSync, openSync, readSync, writeSync } from "node:fs";
import { assertDefined } from "../../../../core/base/assert.ts";
import { SystemClock } from "../../../../core/host/system_clock.ts";
import { SystemRandom } from "../../../../core/host/system_random.ts";
import {
  changeCounterOf,
  HEADER_BYTES,
  pageSizeOf,
  presentAsView,
} from "../../../../core/pages/database_header.ts";
import { needsScripts } from "../../../../core/sql/procedures/procedures.ts";
import { scriptsOf } from "../../../../core/sql/procedures/script_file.ts";
import { loadEngineModule } from "../../../../core/sql/wasm/load_engine.ts";
import { type WriteBatch, WriterSession } from "../../../../core/sql/writer/writer_session.ts";
import { SQL_ADDITIONS } from "../../../node/sql_additions.ts";

/**
 * Runs one statement on a local file with a node's own writer. Other connections to the file must be outside a
 * transaction, and must use a rollback journal.
 */
export async function runAsNode(path: string, sql: string, foreignKeys: boolean): Promise<void> {
  using resources = new DisposableStack();
  const file = resources.adopt(openSync(path, "r+"), closeSync);
  const pageSize = assertDefined(pageSizeOf(headerOf(file)), "page size");
  const session = await WriterSession.open({
    module: loadEngineModule(),
    scripts: scriptsOf(),
    functions: SQL_ADDITIONS.functions,
    clock: new SystemClock(),
    random: new SystemRandom(),
    cancel: { isCancelled: () => false },
    pageSize,
    source: {
      pageSize,
      pageCount: () => fstatSync(file).size / pageSize,
      readPage: (pageNumber, into) =>
        readSync(file, into, 0, pageSize, (pageNumber - 1) * pageSize) === pageSize,
    },
  });
  resources.defer(() => session.close());
  if (needsScripts(sql)) await session.prepareCalls();
  const batch = session.runBatch([{
    kind: "batch",
    statements: [{ sql, parameters: [] }],
    client: { foreignKeys },
    format: "json",
    rowShape: "arrays",
    runMsMax: Infinity,
  }], 1);
  const result = assertDefined(batch.results[0], "result");
  if (!result.ok) throw new Error(result.error.message.replace(/^Statement 1 of 1: /, ""));
  writePages(file, pageSize, batch);
}

function writePages(file: number, pageSize: number, { pages, pageCount }: WriteBatch): void {
  const write = (bytes: Uint8Array, position: number): void => {
    for (let at = 0; at < bytes.length;) at += writeSync(file, bytes, at, bytes.length - at, position + at);
  };
  for (const { pageNumber, bytes } of pages) write(bytes, (pageNumber - 1) * pageSize);
  ftruncateSync(file, pageCount * pageSize);
  // A new change counter makes other connections discard their cached pages.
  const header = headerOf(file);
  presentAsView(header, changeCounterOf(header) + 1, pageCount);
  write(header, 0);
}

function headerOf(file: number): Uint8Array {
  const header = new Uint8Array(HEADER_BYTES);
  readSync(file, header, 0, HEADER_BYTES, 0);
  return header;
}
