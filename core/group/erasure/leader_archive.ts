import type { ArchiveEraser } from "../../archive/check/archive_eraser.ts";
import type { Archiver } from "../../archive/write/archiver.ts";
import { sleep } from "../../base/async/sleep.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { ErasureStep } from "../../service/erasure.ts";
import type { ArchiveService } from "../archive_service.ts";

interface LeaderArchiveDeps {
  readonly archiver: Archiver;
  readonly clock: Clock;
  readonly archive: Pick<ArchiveService, "status" | "otherOwner">;
}

const POLL_MS = 100;

/** Lets an erasure use the archive only while this cluster owns it, and once it is complete up to the erased index. */
export class LeaderArchive {
  readonly #deps: LeaderArchiveDeps;

  constructor(deps: LeaderArchiveDeps) {
    this.#deps = deps;
  }

  /** See `ArchiveEraser`. It is 0 while the leader has no lease. */
  get takeoverIndex(): LogIndex {
    return this.#deps.archiver.eraserFor(0)?.takeoverIndex ?? 0;
  }

  /** An erasure that waited for another cluster's archive would delete that cluster's files after a takeover. */
  async requireOwned(name: string): Promise<void> {
    const { archive } = this.#deps;
    if (archive.status?.hasConflict !== true && await archive.otherOwner() === undefined) return;
    throw new NodeError(
      "archive_failed",
      `Cannot erase ${name}: another cluster uses the archive; walraft status shows how to resolve that`,
    );
  }

  /** See `ArchiveEraser`. It first waits until the drops up to `index` are archived. */
  async dropIndex(name: string, index: LogIndex, deadlineMs: Milliseconds): Promise<LogIndex> {
    return await (await this.eraserFor(name, index, deadlineMs)).dropIndex(name);
  }

  /** Waits until this leader has the archive lease, and the archive is complete up to `index`. */
  async eraserFor(name: string, index: LogIndex, deadlineMs: Milliseconds): Promise<ArchiveEraser> {
    const { archiver, clock } = this.#deps;
    while (clock.nowMs() < deadlineMs) {
      this.#requireWorking();
      const eraser = archiver.eraserFor(index);
      if (eraser !== undefined) return eraser;
      await sleep(clock, POLL_MS);
    }
    throw new NodeError("timeout", `Cannot erase ${name}: the archive has not caught up; try again`);
  }

  /** See `ArchiveEraser`. */
  async erase(name: string, index: LogIndex, isDropped: boolean): Promise<ErasureStep> {
    this.#requireWorking();
    return await this.#deps.archiver.eraserFor(index)?.erase(name, index, isDropped) ?? { state: "waiting" };
  }

  #requireWorking(): void {
    const problem = this.#deps.archive.status?.problem;
    if (problem !== undefined) {
      throw new NodeError("archive_failed", `Cannot erase in the archive: ${problem}`);
    }
  }
}
