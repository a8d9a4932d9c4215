/** Runs SQL on an uploaded file that is being checked. Any failure rejects the file. */
import { NodeError } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import type { Clock, Disk, Random } from "../base/ports.ts";
import { messageOf } from "../base/thrown.ts";
import { type EngineFor, type EngineModule, EngineOption } from "./engine.ts";
import type { ViewSource } from "./page_source.ts";
import { ScratchCopy } from "./scratch_copy.ts";
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from "./session_limits.ts";
import type { SpillOptions } from "./spill_space.ts";
import { type CancelFlag, SqlSession } from "./sql_session.ts";
import { TemporarySpace } from "./temporary_file.ts";
import type { PageImage } from "./writer/wal_memory.ts";

export interface CheckOptions extends SpillOptions {
  readonly engineFor: EngineFor;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly runMsMax: Milliseconds;
  readonly limits?: Partial<SessionLimits>;
  /** Receives the pages of rebuilt indexes in parts. The caller must write them to the file. */
  readonly onPages: (pages: readonly PageImage[]) => void;
}

/** What the sessions on one file have in common. */
export interface OpenedFile extends Omit<CheckOptions, "limits"> {
  readonly source: ViewSource;
  readonly module: EngineModule;
  readonly limits: SessionLimits;
  readonly cancel: CancelFlag;
  readonly deadlineMs: Milliseconds;
}

/** Runs `work` on a writable copy of the file. */
export async function onCopy<T>(
  file: OpenedFile,
  what: string,
  work: (session: SqlSession, copy: ScratchCopy) => T,
): Promise<T> {
  const copy = new ScratchCopy(file.source, TemporarySpace.ofSession(file, file.limits));
  // REINDEX sorts as much as the page cache holds, in addition to that cache.
  const limits = {
    ...file.limits,
    cacheKib: Math.min(file.limits.cacheKib, DEFAULT_SESSION_LIMITS.cacheKib),
  };
  const session = await SqlSession.open({ ...file, limits, fileSystem: copy }, "read_write");
  try {
    return attempt(file, what, () => session, () => {
      session.connection.setOption(EngineOption.defensive, false);
      // This also makes SQLite skip a CHECK constraint that it cannot compile, instead of failing.
      session.connection.setOption(EngineOption.writableSchema, true);
      session.configure();
      return work(session, copy);
    });
  } finally {
    session.close();
    copy.close();
  }
}

export function attempt<T>(
  file: OpenedFile,
  what: string,
  open: () => SqlSession,
  work: (session: SqlSession) => T,
): T {
  try {
    const session = open();
    return session.guard(() => session.withDeadline(file.deadlineMs, () => work(session)));
  } catch (error) {
    const message = messageOf(error);
    // Replace the "Cannot …: " prefix with our own description.
    throw invalid(`${what}: ${message.slice(message.indexOf(": ") + 2)}`);
  }
}

export function invalid(reason: string): NodeError {
  return new NodeError("database_file_invalid", `Cannot use the uploaded file as a database: ${reason}`);
}
