/** A simulated disk that lists its operations and counts its open files, and entries to write to it. */
import type { DiskFile } from "../../core/base/ports.ts";
import { chainHash } from "../../core/log/record.ts";
import { LOG_BEGIN, type LogBase } from "../../core/log/segment_header.ts";
import { type Entry, EntryType } from "../../core/raft/message.ts";
import { SimDisk } from "./sim_disk.ts";

export class TracedDisk extends SimDisk {
  openCount = 0;
  /** If this throws, the operation has taken effect, unless it is a sync. */
  onTrace: (operation: string) => void = () => {};
  #trace: string[] = [];

  constructor() {
    super({ seed: 1 });
    this.onOperation = ({ kind, path }) => {
      if (kind === "sync_done") return;
      const operation = `${kind} ${path.replace(/^raft\/log\/0*|-\d+\.seg$/g, "") || "."}`;
      this.#trace.push(operation);
      this.onTrace(operation);
    };
  }

  /** Returns the operations since the last call. A segment is named by its first index. */
  take(): string {
    return this.#trace.splice(0).join(", ");
  }

  /** Throws the error at the next such operation. */
  failAt(operation: string, error: Error): void {
    this.onTrace = (each) => {
      if (each !== operation) return;
      this.onTrace = () => {};
      throw error;
    };
  }

  override openFile(path: string, mode: "read" | "write"): DiskFile {
    const file = super.openFile(path, mode);
    this.openCount++;
    const close = (): void => {
      this.openCount--;
      file.close();
    };
    return { ...file, close };
  }
}

/** Returns entries that follow `base`. By default, each record has 72 bytes. */
export function entriesAfter(count: number, base: LogBase = LOG_BEGIN, term = 1, bytes = 8): Entry[] {
  let { hash } = base;
  return Array.from({ length: count }, (_, at) => {
    const index = base.index + 1 + at;
    const data = new Uint8Array(bytes).fill(index).fill(term, 0, 1);
    hash = chainHash(hash, term, index, EntryType.data, data);
    return { index, term, type: EntryType.data, hash, data };
  });
}
