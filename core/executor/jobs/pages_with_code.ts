import { NodeError } from "../../base/errors.ts";
import { toBytes } from "../../codec/frames.ts";
import { keepSqliteVersion } from "../../pages/database_header.ts";
import { WriterSession, type WriterSessionOptions } from "../../sql/writer/writer_session.ts";

/** The pages that change when shared module code is embedded in a database. */
export interface PagesWithCode {
  readonly pageCount: number;
  readonly pageNumbers: readonly number[];
  readonly pages: readonly Uint8Array[];
}

/**
 * Embeds module code in a private copy of the database.
 *
 * @param missing hashes of code that the cluster does not have
 * @returns a serialized `PagesWithCode`
 * @throws NodeError with `module_code` if the executor lacks the code
 */
export async function pagesWithCode(
  options: WriterSessionOptions,
  missing: readonly string[],
): Promise<Uint8Array> {
  const session = await WriterSession.open(options);
  try {
    const { pages, pageCount } = session.embedCode(missing);
    const firstPage = pages.find(({ pageNumber }) => pageNumber === 1)?.bytes;
    if (firstPage !== undefined) {
      const before = new Uint8Array(options.source.pageSize);
      options.source.readPage(1, before);
      keepSqliteVersion(firstPage, before);
    }
    return toBytes({
      pageCount,
      pageNumbers: pages.map(({ pageNumber }) => pageNumber),
      pages: pages.map(({ bytes }) => bytes),
    });
  } finally {
    session.close();
  }
}

/**
 * Retries `read` until it succeeds, skipping module code that the cluster does not have. Each attempt
 * receives the hashes of the code found missing so far.
 * @param read fails with the `module_code` detail if it needs code that the cluster does not have
 */
export async function withoutMissing<T>(read: (missing: readonly string[]) => Promise<T>): Promise<T> {
  const missing: string[] = [];
  for (;;) {
    try {
      return await read(missing);
    } catch (error) {
      const hash = error instanceof NodeError ? error.details.module_code : undefined;
      if (hash === undefined) throw error;
      missing.push(hash);
    }
  }
}
