import type { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Clock, EndOfTurn } from "../../base/ports.ts";
import type { ActiveStatement } from "../../executor/active_statement.ts";
import type { WriteResults } from "../../executor/messages.ts";
import type { CodeDelivery } from "../../executor/code_delivery.ts";
import type { SqlPool } from "../../executor/pool.ts";
import type { SlowStatements } from "../../executor/slow_statements.ts";
import type { Quarantine } from "../../executor/quarantine.ts";
import type { Database } from "../../pages/database.ts";
import type { MemberVersions } from "../members/member_versions.ts";
import type { SystemTableList } from "../system_tables/system_table_list.ts";
import type { Quotas } from "../quotas/quotas.ts";
import type { CommitQueue, EntryAt } from "./commit_queue.ts";
import type { LeaderLog } from "./leader_log.ts";
import type { Pending } from "./pending_write.ts";

/** The objects that the writers of all databases share. */
export interface WriterDeps {
  readonly log: Pick<
    LeaderLog,
    "proposePages" | "isFull" | "appendProposed" | "tip" | "termAt" | "committed" | "confirmed" | "hasSpace"
  >;
  readonly pool: Pick<SqlPool, "write" | "transaction" | "closeWriter" | "isWriterWaiting" | "readPages"> & {
    readonly code: Pick<CodeDelivery, "bring">;
  };
  readonly slow: SlowStatements;
  readonly quarantine: Pick<Quarantine, "admit" | "exonerate">;
  readonly clock: Pick<Clock, "nowMs" | "wallMs">;
  readonly endOfTurn: EndOfTurn;
  readonly commits: Pick<CommitQueue, "add">;
  readonly versions: Pick<MemberVersions, "keyTable">;
  readonly quotas: Pick<Quotas, "of" | "countWrite" | "mustFit">;
  readonly systemTables: Pick<SystemTableList, "refusal" | "add" | "addFrom" | "keep">;
  /** Names the pages of a batch until the log has them: never the same twice for a session. */
  readonly nextBatchNumber: () => number;
}

/** What the cluster has to know of the results of a session. */
export type ToNote = Pick<WriteResults, "systemTables" | "lackingCode" | "unfinished">;

/** The writer of a database, as its tenant has it. */
export interface HeldWriter {
  readonly database: Database;
  readonly deps: WriterDeps;
  /** The part that all work for the session of the database has. */
  sessionWork(): {
    readonly batchNumber: number;
    readonly sizeBytesMax: number | undefined;
    readonly systemTablesRejection: string | undefined;
    readonly beforeOpen: () => NodeError | undefined;
  };
  /**
   * To be called with the results of the session, before its pages are proposed. Brings code to executors that lack it.
   *
   * @returns the results; calls for which there is code now are `unfinished`
   * @throws NodeError when the cluster cannot note which tables of walraft's own the database has now; nothing of the results counts
   */
  noted<R extends ToNote>(results: R): R | Promise<R>;
  /** Proposes pages that the tenant has changed. Throws NodeError when nothing of them counts. */
  propose(bodies: readonly Uint8Array[], sparePages?: number): EntryAt;
  /**
   * The tenant is done, and the next one has its turn.
   *
   * @param again requests that have to run again, before all others
   * @param oneByOne each of them alone
   */
  leave(again?: readonly Pending[], oneByOne?: boolean): void;
}

/** Whoever has the writer of a database: a batch of writes, a transaction over several requests, or a mount. */
export interface WriteLockHolder {
  /** Requests of clients that it answers. */
  readonly requestCount: number;
  /** A change of leader would end it for a client that has done nothing wrong. */
  readonly needsLeader: boolean;
  /** Why nobody may wait for the writer meanwhile. Missing: others wait. */
  refusal?(): NodeError;
  begin(): void;
  /** The writer is closed. What the tenant has not logged never happened, and it does not `leave` any more. */
  lose(error: NodeError): void;
  /** Ends what has taken too long. @param isAlone nobody waits for the writer */
  expire(nowMs: Milliseconds, isAlone: boolean): void;
  active(): ActiveStatement[];
}
