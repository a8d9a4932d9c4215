import { NodeError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import type { FileJob, FileSize } from "./job.ts";
import type { BranchMessage, CheckFileMessage, CheckpointMessage, UnpackMessage } from "../messages.ts";
import type { ExecutorSlot } from "./slots.ts";

interface FilePoolDeps {
  readonly clock: Clock;
  readonly makeSlot: (name: string, mayWrite: boolean) => ExecutorSlot;
}

type FileMessage = CheckpointMessage | BranchMessage | CheckFileMessage | UnpackMessage;
type FileJobKind = FileMessage["kind"];

/**
 * Only executors that run no SQL may write files. A stopping node waits for checkpoints and abandons the
 * other jobs.
 */
const EXECUTORS = {
  checkpoint: { name: "copier", mayWrite: true, isGivenUp: false },
  branch: { name: "brancher", mayWrite: true, isGivenUp: true },
  check_file: { name: "checker", mayWrite: false, isGivenUp: true },
  unpack: { name: "unpacker", mayWrite: true, isGivenUp: true },
} as const satisfies Record<FileJobKind, unknown>;

export const FILE_EXECUTOR_COUNT = Object.keys(EXECUTORS).length;

/**
 * Runs jobs whose duration grows with the file size. Each kind of job has its own executor, started on first
 * use, so that one kind never waits for another.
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

  /** Whether the executor belongs to this pool and does not copy checkpoints, which every node does regularly. */
  isOccasional(slot: ExecutorSlot): boolean {
    return slot !== this.#slots.get("checkpoint") && this.#slots.values().some((each) => each === slot);
  }

  run<Size extends FileSize>(message: FileMessage, onPages?: FileJob["onPages"]): Promise<Size> {
    const { kind, jobId } = message;
    const { name, mayWrite } = EXECUTORS[kind];
    const runMsMax = kind === "check_file" ? message.runMsMax : Infinity;
    const slot = this.#slots.get(kind) ?? this.#deps.makeSlot(name, mayWrite);
    this.#slots.set(kind, slot);
    slot.post(message);
    return new Promise((resolve, reject) => {
      const job = {
        kind: "file",
        onPages,
        resolve: (size: FileSize) => resolve(size as Size),
        reject,
      } as const;
      slot.begin([{ jobId, job, runMsMax }], "long", this.#deps.clock.nowMs());
    });
  }

  /**
   * Removes a terminated executor and fails its jobs.
   * @returns false if the executor does not belong to this pool
   */
  leave(slot: ExecutorSlot, reason: string): boolean {
    const [kind] = this.#slots.entries().find(([, each]) => each === slot) ?? [];
    if (kind === undefined) return false;
    this.#slots.delete(kind);
    failJobs(slot, new NodeError("engine_failed", `The executor ${reason}`));
    return true;
  }

  /**
   * Called at shutdown. Fails the jobs that the node does not wait for.
   * @returns the executors that are still running those jobs
   */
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
