import type { DiskFile, TemporaryDisk } from "../../core/base/ports.ts";
import { DiskFullError } from "../../core/host/deno_disk.ts";

/** Temporary files in memory. */
export class MemoryTemporaryDisk implements TemporaryDisk {
  readonly files = new Set<DiskFile>();
  writtenBytes = 0;
  /** Whether the next write fails, although the disk reports free space. */
  failsWrite = () => false;

  constructor(public capacityBytes = () => Infinity) {}

  freeBytes() {
    return this.files.values().reduce((free, file) => free - file.size(), this.capacityBytes());
  }

  open() {
    let content = new Uint8Array(0);
    let size = 0;
    const file: DiskFile = {
      readAt: (into, offset) => {
        const bytes = content.subarray(offset, Math.min(size, offset + into.length));
        into.set(bytes);
        return bytes.length;
      },
      writeAt: (bytes, offset) => {
        if (this.failsWrite()) throw new DiskFullError("a temporary file");
        size = Math.max(size, offset + bytes.length);
        if (size > content.length) content = new Uint8Array(content.buffer.transfer(2 * size));
        content.set(bytes, offset);
        this.writtenBytes += bytes.length;
      },
      sync: () => Promise.resolve(),
      truncate: (to) => void content.fill(0, size = to),
      size: () => size,
      close: () => void this.files.delete(file),
    };
    this.files.add(file);
    return file;
  }
}
