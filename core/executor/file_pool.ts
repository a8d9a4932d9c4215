import { NodeError } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import type { Clock } from "../base/ports.ts";
import type { FileSize } from "./job.ts";
import type { BranchMessage, CheckFileMessage, CheckpointMessage, UnpackMessage } from "./messages.ts";
import type { ExecutorSlot } from "./slots.ts";

export interface FilePoolDeps {
  readonly clock: Clock;
  readonly makeSlot: (name: string, mayWrite: boolean) => ExecutorSlot;
}

type FileMessage = CheckpointMessage | BranchMessage | CheckFileMessage | UnpackMessage;
type FileJobKind = FileMessage["kind"];

/** No executor that runs SQL may write files. A node that stops waits for checkpoints only. */
const EXECUTORS = {
  checkpoint: { name: "copier", mayWrite: true, runMsMax: Infinity, isGivenUp: false },
  branch: { name: "brancher", mayWrite: true, runMsMax: Infinity, isGivenUp: true },
  check_file: { name: "checker", mayWrite: false, runMsMax: LIMITS.requestMsMax, isGivenUp: true },
  unpack: { name: "unpacker", mayWrite: true, runMsMax: Infinity, isGivenUp: true },
} as const satisfies Record<FileJobKind, unknown>;

export const FILE_EXECUTOR_COUNT = Object.keys(EXECUTORS).length;

/**
 * Work that takes as long as a file is large. Each kind has an executor of its own, so that none waits for another; it starts with the
 * first job.
 */
export class FilePool {
  readonly #deps: FilePoolDeps;
  readonly #slots = new Map<FileJobKind, ExecutorSlot>();

  constructor(deps: FilePoolDeps) {
    this.#deps = deps;
  }

  get all(): ExecutorSlot[] {
    return [...this.#slots.values()];
  }

  slotOf(kind: FileJobKind): ExecutorSlot | undefined {
    return this.#slots.get(kind);
  }

  run<Size extends FileSize>(message: FileMessage): Promise<Size> {
    const { kind, jobId } = message;
    const { name, mayWrite, runMsMax } = EXECUTORS[kind];
    const slot = this.#slots.get(kind) ?? this.#deps.makeSlot(name, mayWrite);
    this.#slots.set(kind, slot);
    slot.post(message);
    return new Promise((resolve, reject) => {
      const job = { kind: "file", resolve: (size: FileSize) => resolve(size as Size), reject } as const;
      slot.begin([{ jobId, job, runMsMax }], "long", this.#deps.clock.nowMs());
    });
  }

  /** The executor is gone. @returns false when it was not one for files */
  leave(slot: ExecutorSlot, reason: string): boolean {
    const [kind] = this.#slots.entries().find(([, each]) => each === slot) ?? [];
    if (kind === undefined) return false;
    this.#slots.delete(kind);
    failJobs(slot, new NodeError("engine_failed", `The executor ${reason}`));
    return true;
  }

  /** Fails what a node that stops does not wait for. @returns the executors that would go on */
  giveUp(error: NodeError): ExecutorSlot[] {
    const slots = [...this.#slots].filter(([kind]) => EXECUTORS[kind].isGivenUp).map(([, slot]) => slot);
    for (const slot of slots) failJobs(slot, error);
    return slots.filter(({ isBusy }) => isBusy);
  }

  failAll(error: NodeError): void {
    for (const slot of this.#slots.values()) failJobs(slot, error);
  }
}

function failJobs({ jobs }: ExecutorSlot, error: NodeError): void {
  for (const job of jobs) if (job.kind === "file") job.reject(error);
}
