import type { DiskFile } from "../../../core/base/ports.ts";
import { Descriptor } from "./descriptor.ts";
import { checked, cString, libc, Open } from "./libc.ts";

/** A spill file has this name only while it is being created. */
export const SPILL_NAME = "spill";
/** Freeing a larger file can take long enough to delay the application. */
const QUICK_CLOSE_BYTES_MAX = 16 * 1024 * 1024;

/** A file without a name, which disappears when it is closed or the mount dies. */
export class SpillFile extends Descriptor implements DiskFile {
  #size = 0;

  constructor(directory: Descriptor) {
    libc.unlinkat(directory.number, cString(SPILL_NAME), 0);
    super(directory.child(SPILL_NAME, Open.RDWR | Open.CREAT | Open.EXCL, 0o600).number);
    checked(() => libc.unlinkat(directory.number, cString(SPILL_NAME), 0));
  }

  size(): number {
    return this.#size;
  }

  override writeAt(bytes: Uint8Array, offset: number): void {
    super.writeAt(bytes, offset);
    this.#size = Math.max(this.#size, offset + bytes.length);
  }

  override truncate(size: number): void {
    super.truncate(size);
    this.#size = size;
  }

  override close(): void {
    if (this.#size <= QUICK_CLOSE_BYTES_MAX) super.close();
    else void libc.closeLater(this.number);
  }
}
