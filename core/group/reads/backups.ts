import { RecentMap } from "../../base/collections/recent_map.ts";
import { NodeError } from "../../base/errors.ts";
import { messageOf } from "../../base/thrown.ts";
import type { SpooledResults } from "../../executor/spool/spooled_results.ts";
import type { Backup, BackupFailure } from "../../service/databases.ts";
import type { PageView } from "../../service/pages.ts";
import type { GroupContext } from "../group_context.ts";
import { BackupStream } from "./backup_stream.ts";
import { closing, FileView } from "./file_view.ts";

interface BackupsDeps extends Pick<GroupContext, "calls" | "clock" | "events" | "nodeId"> {
  /** See `GroupOptions`. */
  readonly firstNumber: number;
  readonly spools: Pick<SpooledResults, "openFile">;
}

/** A client asks for the cause as soon as its download ends, so only the latest failures are needed. */
const FAILURES_MAX = 256;

/** The backups that this node is sending. A response that is cut off cannot carry an error, so the cause is kept here. */
export class Backups {
  readonly #deps: BackupsDeps;
  /** The streams that depend on the Raft log, unlike those from the archive. */
  readonly #expirable = new Set<BackupStream>();
  /** Keyed by `DATABASE/ID`, because a client may ask only about a database that it may read. */
  readonly #failures = new RecentMap<string, BackupFailure>(FAILURES_MAX);
  #lastNumber: number;

  constructor(deps: BackupsDeps) {
    this.#deps = deps;
    this.#lastNumber = deps.firstNumber;
  }

  /** Streams the view, and closes it at the end. */
  open(database: string, view: PageView, tokenId: string | undefined): Omit<Backup, "index"> {
    const { clock, nodeId, spools } = this.#deps;
    const id = `${nodeId}-${++this.#lastNumber}`;
    const stream = new BackupStream(view, clock, () => spools.openFile({ database, tokenId }));
    if (view instanceof FileView) {
      view.beforeExpiry(() => stream.startCopy());
      this.#expirable.add(stream);
    }
    const close = (): void => {
      this.#expirable.delete(stream);
      stream.close();
    };
    const chunks = closing(this.#recordingFailure(database, id, stream), { close });
    return { id, bytes: view.pageSize * view.pageCount, chunks };
  }

  async *#recordingFailure(database: string, id: string, stream: BackupStream): AsyncGenerator<Uint8Array> {
    try {
      yield* stream.chunks();
    } catch (error) {
      const { code, message }: BackupFailure = error instanceof NodeError ? error : {
        code: "internal",
        message: "Cannot finish the backup: internal error; see backup_failed in the server log",
      };
      this.#failures.set(`${database}/${id}`, { code, message });
      this.#deps.events.event("backup_failed", { database, error: messageOf(error) });
      throw error;
    }
  }

  /** Call when the node begins to fetch a snapshot, whose installation expires every view. */
  startCopies(): void {
    for (const stream of this.#expirable) stream.startCopy();
  }

  /** See `Databases.backupFailure`. Behind a load balancer, another node may have sent the backup. */
  async failure(database: string, id: string): Promise<BackupFailure | null> {
    const { calls, nodeId } = this.#deps;
    const sender = parseInt(id);
    if (sender === nodeId) return this.#failures.get(`${database}/${id}`) ?? null;
    return await calls.to(sender, "backup_failure", { database, id }).catch(() => null);
  }
}
