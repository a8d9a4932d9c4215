/** Decides how many serving processes a node may run, and how much of `--memory` they get. */
import { MEMORY_BYTES_MIN } from "../../../core/base/resources/memory_budget.ts";
import { CAN_SHARE_PORTS } from "../../common/tcp/listen.ts";
import { UsageError } from "../../common/usage_error.ts";

const MIB = 1024 * 1024;

/** The memory that one serving process takes from `--memory`. */
const PROCESS_BYTES = 128 * MIB;
/** The part of that which is for open databases. */
export const SERVING_SESSION_BYTES = 32 * MIB;

/** With fewer cores, the main process and the executors already use them all. */
const CORES_MIN = 4;
/** The main process and one executor each need a core of their own. */
const CORES_RESERVED = 2;
/** At about this many, the main process is the limit. */
const AUTOMATIC_MAX = 6;
/** `auto` takes a quarter of the memory above this size. */
const AUTOMATIC_ABOVE_BYTES = 1024 * MIB;

export interface ServingPlan {
  /** The number of processes, or under `auto` the most that may start. */
  readonly countMax: number;
  readonly isAutomatic: boolean;
  /** The part of `--memory` that the rest of the node cannot use. */
  readonly reservedBytes: number;
}

export interface Machine {
  readonly cores: number;
  readonly canSharePorts: boolean;
  /** The container's memory limit. */
  readonly containerBytes?: number | undefined;
}

export const THIS_MACHINE: Machine = { cores: navigator.hardwareConcurrency, canSharePorts: CAN_SHARE_PORTS };

/** @throws UsageError if the processes do not fit in `--memory` */
export function servingPlan(
  { processes, memory }: { readonly processes: number | "auto"; readonly memory: number | undefined },
  { cores, canSharePorts, containerBytes }: Machine = THIS_MACHINE,
): ServingPlan {
  if (!canSharePorts || (processes === "auto" && cores < CORES_MIN)) {
    return { countMax: 0, isAutomatic: false, reservedBytes: 0 };
  }
  if (processes === "auto") {
    const fullBytes = Math.min(AUTOMATIC_MAX, cores - CORES_RESERVED) * PROCESS_BYTES;
    // The reserve grows smoothly, so that raising the budget never leaves less for the rest of the node.
    const spareBytes = Math.max(0, (memory ?? containerBytes ?? Infinity) - AUTOMATIC_ABOVE_BYTES) / 4;
    const reservedBytes = Math.floor(Math.min(fullBytes, spareBytes));
    return { countMax: Math.floor(reservedBytes / PROCESS_BYTES), isAutomatic: true, reservedBytes };
  }
  const reservedBytes = processes * PROCESS_BYTES;
  if (memory !== undefined && memory - reservedBytes < MEMORY_BYTES_MIN) {
    throw new UsageError(
      `Cannot run ${processes} serving processes with --memory ${Math.floor(memory / MIB)}MiB: they need ` +
        `${PROCESS_BYTES / MIB} MiB each; lower --processes, or raise --memory to ${
          (MEMORY_BYTES_MIN + reservedBytes) / MIB
        }MiB`,
    );
  }
  return { countMax: processes, isAutomatic: false, reservedBytes };
}
