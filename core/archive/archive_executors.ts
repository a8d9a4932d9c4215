import type { PageNumber } from "../base/ids.ts";
import type { View } from "../pages/database.ts";
import type { CrcState } from "./ltx/crc64.ts";
import type { LtxHeader } from "./ltx/header.ts";
import type { PackedPages } from "./ltx/packed_pages.ts";

/** The CPU-intensive work that the archive delegates to executors. */
export interface ArchiveExecutors {
  readonly pages: {
    /** Compresses pages of a view for an archive file, continuing the file's checksum. */
    packPages(view: View, pageNumbers: Uint32Array, crc: CrcState): Promise<PackedPages>;
    /** Returns the first page in the range that differs between the view and a `.db` file, if any. */
    comparePages(view: View, file: string, first: PageNumber, count: number): Promise<PageNumber | undefined>;
  };
  /** Applies an archive file to a `.db` file. Both paths are relative to the group's directory. */
  unpack(files: { readonly ltx: string; readonly into: string }): Promise<LtxHeader>;
}
