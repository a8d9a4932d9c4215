/** Reads one part of a database's change feed. An executor runs this job like a query. */
import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex, Milliseconds, PageNumber } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { toBytes } from "../../codec/frames.ts";
import type { ChangesTask, DatabaseState } from "../../sql/changes/change_reader.ts";
import { ComparedDatabase } from "../../sql/diff/compared_database.ts";
import type { PageSource } from "../../sql/page_source.ts";
import type { ReaderSession } from "../../sql/reader_session.ts";
import type { CancelFlag } from "../../sql/sql_session.ts";
import type { ResultFormat } from "../../sql/values.ts";
import type { OpenReaders } from "../process/open_readers.ts";

export interface ChangesJob extends ChangesTask {
  /** The index of the older view. Undefined if the older state is an empty database. */
  readonly olderIndex: LogIndex | undefined;
}

interface ChangesJobDeps {
  readonly readers: OpenReaders;
  readonly session: ReaderSession;
  readonly clock: Clock;
  readonly cancel: CancelFlag;
  readonly deadlineMs: Milliseconds;
}

/** @returns a serialized `ChangesPart` */
export function runChangesJob(
  job: ChangesJob,
  { databaseId, viewIndex, format }: { databaseId: DatabaseId; viewIndex: LogIndex; format: ResultFormat },
  deps: ChangesJobDeps,
): Uint8Array {
  const { readers, session, deadlineMs } = deps;
  const { olderIndex } = job;
  const stateAt = (index: LogIndex): DatabaseState => ({
    pages: stoppable(readers.pagesAt(databaseId, index), deps),
    inspect: (work) => work(new ComparedDatabase(session.inspect(index), false, deadlineMs)),
  });
  const states = {
    before: olderIndex === undefined ? undefined : stateAt(olderIndex),
    after: stateAt(viewIndex),
    changedPages: (countMax: number) =>
      readers.withPages(
        databaseId,
        viewIndex,
        (pages) => pages.writtenBetween(olderIndex!, viewIndex, countMax),
      ),
    isChanged: (page: PageNumber) =>
      readers.withPages(databaseId, viewIndex, (pages) => pages.isWrittenSince(olderIndex!, page)),
  };
  return toBytes(readers.changeReader(databaseId).read(states, job, format));
}

function stoppable(pages: PageSource, { clock, cancel, deadlineMs }: ChangesJobDeps): PageSource {
  return {
    ...pages,
    readPage(pageNumber, into) {
      const nowMs = clock.nowMs();
      if (cancel.isCancelled(nowMs)) throw new NodeError("cancelled", "Reading changes was canceled");
      if (nowMs >= deadlineMs) throw new NodeError("timeout", "Reading changes timed out; raise timeout_ms");
      return pages.readPage(pageNumber, into);
    },
  };
}
