import type { MemoryShares } from "../../base/resources/memory_budget.ts";
import type { Clock, EndOfTurn, EventSink } from "../../base/ports.ts";
import type { Database } from "../../pages/database.ts";
import type { CorruptPageReport } from "../messages.ts";
import type { FindCode } from "./code_delivery.ts";
import type { InlineWorkOptions, LocalExecutorOptions } from "../inline/local_executor.ts";
import type { SlowStatements } from "../monitoring/slow_statements.ts";
import type { Quarantine } from "../scheduling/quarantine.ts";
import { FILE_EXECUTOR_COUNT } from "./file_pool.ts";
import { EXTRA_MAX, type Segments, type StartExecutor } from "./slots.ts";
import type { StatementStatistics } from "../monitoring/statement_statistics.ts";

export interface PoolOptions {
  readonly start: StartExecutor;
  /**
   * The number of executors for short statements. Additional executors may start while some of these are
   * running slow statements.
   */
  readonly executorCount: number;
  /** The shares of `--memory`, which limit the number of executors and the databases that they follow. */
  readonly memory?: MemoryShares | undefined;
  readonly clock: Clock;
  readonly endOfTurn: EndOfTurn;
  readonly events: EventSink;
  readonly slow: SlowStatements;
  readonly statistics?: StatementStatistics;
  readonly quarantine: Quarantine;
  readonly segments: () => Segments;
  /** Whether the node has more than one user database. It is called on every tick. */
  readonly hasSeveralDatabases?: () => boolean;
  /** Returns a database's executor quota, or undefined if it has none. */
  readonly executorPercent?: (database: Database) => number | undefined;
  /** Returns a database's size quota, which also limits its temporary files. */
  readonly sizeQuota?: ((database: Database) => number | undefined) | undefined;
  /** Looks up shared module code. If omitted, each database must store its own code. */
  readonly findCode?: FindCode;
  /**
   * Called when an executor reads a corrupt page, possibly several times for one page. The operation that
   * read it has failed.
   */
  readonly onCorruptPage?: (report: CorruptPageReport) => void;
  readonly onFatal: (message: string) => void;
  /** Enables inline statements on the calling thread. Without it, executors run every statement. */
  readonly inlineWork?: InlineWorkOptions & Pick<LocalExecutorOptions, "disk" | "random">;
}

/** Returns the maximum number of executors that a pool with this `executorCount` can have at one time. */
export function executorCountMax(executorCount: number): number {
  return executorCount + EXTRA_MAX + FILE_EXECUTOR_COUNT;
}
