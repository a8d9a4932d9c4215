import type { CrcState } from "../../archive/ltx/crc64.ts";
import type { PackedPages } from "../../archive/ltx/packed_pages.ts";
import type { PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { fromBytes } from "../../codec/frames.ts";
import type { View } from "../../pages/database.ts";
import { fileShapeOf } from "../../pages/file_shape.ts";
import type { PageAtIndex, PagesJob } from "../messages.ts";
import { FEW_PAGES, WHOLE_PAGES } from "../scheduling/costs.ts";
import type { DatabaseFile, DiffJobSide, EncodedDiff } from "../jobs/diff_job.ts";
import type { PoolQuery } from "./job.ts";
import type { Difference } from "../jobs/pages_job.ts";
import { type PagesWithCode, withoutMissing } from "../jobs/pages_with_code.ts";
import type { DiffTask } from "../../sql/diff/diff_types.ts";
import type { EncodedFields } from "../../sql/values.ts";
import type { Clock } from "../../base/ports.ts";

/** Runs the jobs that read a view's pages. The pool schedules them as queries. */
export class ViewPages {
  readonly #read: (view: View, query: PoolQuery) => Promise<EncodedFields>;
  readonly #clock: Clock;

  constructor(read: (view: View, query: PoolQuery) => Promise<EncodedFields>, clock: Clock) {
    this.#read = read;
    this.#clock = clock;
  }

  /**
   * Reads consecutive pages from an open view.
   *
   * @throws NodeError `view_expired`, `data_damaged`
   */
  readPages(view: View, first: PageNumber, count: number): Promise<Uint8Array> {
    return this.#runPagesJob(view, { kind: "read", first, count });
  }

  /** Like `readPages`, but reads each page at its own index, which must not be older than the view. */
  readVersions(view: View, versions: readonly PageAtIndex[]): Promise<Uint8Array> {
    return this.#runPagesJob(view, { kind: "versions", versions });
  }

  /**
   * Packs pages from an open view for an archive file, as they would appear in a plain `.db` file.
   *
   * @param pageNumbers in ascending order, at most `pagesPerChunk`; pages that do not belong in an archive
   * file are skipped
   * @param crc the file's checksum so far (`LtxWriter.crc`)
   * @throws NodeError `view_expired`, `data_damaged`
   */
  async packPages(view: View, pageNumbers: Uint32Array, crc: CrcState): Promise<PackedPages> {
    const job = { kind: "pack", shape: fileShapeOf(view), pageNumbers, crc } as const;
    const text = pageNumbers.length <= FEW_PAGES ? "few packed pages" : WHOLE_PAGES.pack;
    return fromBytes(await this.#runPagesJob(view, job, text)) as PackedPages;
  }

  /**
   * Compares pages from an open view with a `.db` file in the data directory.
   * @returns the first page that differs, or that exists only in the view or only in the file
   * @throws NodeError `view_expired`, `data_damaged`
   */
  async comparePages(
    view: View,
    file: string,
    first: PageNumber,
    count: number,
  ): Promise<PageNumber | undefined> {
    const job = { kind: "compare", shape: fileShapeOf(view), file, first, count } as const;
    return (fromBytes(await this.#runPagesJob(view, job)) as Difference).pageNumber ?? undefined;
  }

  /**
   * Returns the pages that must change to embed shared module code in a view's database. An export needs them
   * so that the database works outside the cluster.
   * @param file if set, this file is read instead, and the view only identifies the group
   * @throws NodeError like `readPages`
   */
  async pagesWithCode(view: View, file?: DatabaseFile): Promise<PagesWithCode> {
    const read = (missing: readonly string[]) => this.#runPagesJob(view, { kind: "code", missing, file });
    return fromBytes(await withoutMissing(read)) as PagesWithCode;
  }

  /**
   * Compares two databases. The job counts as a long query on `owner`'s database, so it appears in `activity`
   * and is subject to the quota.
   *
   * @throws NodeError like `SqlPool.read`
   */
  async diff(
    owner: View,
    [from, to]: readonly [from: View | DatabaseFile, to: View | DatabaseFile],
    task: DiffTask,
    options: Pick<PoolQuery, "format" | "deadlineMs" | "signal" | "tokenId">,
  ): Promise<EncodedDiff> {
    const toSide = (side: View | DatabaseFile): DiffJobSide =>
      "file" in side ? side : { databaseId: side.database.id, viewIndex: side.index };
    const diff = { sides: [toSide(from), toSide(to)], task } as const;
    const otherViews = [from, to].flatMap((side) => "file" in side ? [] : [side]);
    const query = { sql: "diff", parameters: [], rowShape: "arrays", otherViews, ...options } as const;
    return fromBytes((await this.#read(owner, { ...query, kind: "diff", diff })).bytes) as EncodedDiff;
  }

  async #runPagesJob(view: View, pages: PagesJob, sql = WHOLE_PAGES[pages.kind]): Promise<Uint8Array> {
    const deadlineMs = this.#clock.nowMs() + LIMITS.statementMsMax;
    const response = { parameters: [], format: "pages", rowShape: "arrays", deadlineMs } as const;
    return (await this.#read(view, { kind: "pages", pages, sql, ...response })).bytes;
  }
}
