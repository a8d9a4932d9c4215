import { NodeError } from "../base/errors.ts";
import type { LogIndex, LogPosition, PageNumber } from "../base/ids.ts";

/** The location of corrupt data. */
export type CorruptPlace =
  /** A page version in the log, starting at `position`. */
  | { readonly place: "log"; readonly position: LogPosition }
  /** The page in the `.db` file or its checksum in the `.sum` file. It is impossible to tell which is wrong. */
  | { readonly place: "file"; readonly path: string };

/** A page that failed its checksum. It is plain data so that an executor can send it to the main thread. */
export type PageCorruption = CorruptPlace & {
  readonly pageNumber: PageNumber;
  /** The index at which the page was read, or Infinity for the tip. */
  readonly at: LogIndex;
  /** The expected CRC-32, or undefined if the checksum itself is missing. */
  readonly expected: number | undefined;
};

/**
 * Thrown when a read finds a corrupt page, which must be fetched from another node. Other pages remain
 * readable.
 */
export class PageCorruptionError extends NodeError {
  override name = "PageDamageError";

  constructor(readonly corruption: PageCorruption) {
    super(
      "data_damaged",
      `Cannot read page ${corruption.pageNumber} ${
        describe(corruption)
      }; retry, and run walraft status if it is not repaired`,
    );
  }
}

function describe(corruption: PageCorruption): string {
  const where = corruption.place === "log" ? `of the log at ${corruption.position}` : `of ${corruption.path}`;
  return corruption.expected === undefined
    ? `${where}: its checksum is lost`
    : `${where}: its checksum is wrong`;
}
