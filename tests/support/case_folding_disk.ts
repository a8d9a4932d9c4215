import type { DiskFile } from "../../core/base/ports.ts";
import { SimDisk } from "./sim_disk.ts";

/**
 * A simulated disk that is case-insensitive and case-preserving, like the default macOS volume. If a rename
 * replaces an existing file, the existing name's capitalization is kept. Directory names must be lowercase.
 */
export class CaseFoldingDisk extends SimDisk {
  /** Maps each lowercase path to its original capitalization. */
  readonly #spellings = new Map<string, string>();

  override openFile(path: string, mode: "read" | "write"): DiskFile {
    return super.openFile(mode === "write" ? this.#toCreate(path) : path.toLowerCase(), mode);
  }

  override exists(path: string): boolean {
    return super.exists(path.toLowerCase());
  }

  override list(path: string): string[] {
    const prefix = path === "" ? "" : `${path}/`;
    return super.list(path).map((name) => this.#spellings.get(prefix + name)?.slice(prefix.length) ?? name);
  }

  override remove(path: string): void {
    super.remove(path.toLowerCase());
  }

  override rename(from: string, to: string): void {
    if (from.toLowerCase() !== to.toLowerCase()) super.rename(from.toLowerCase(), this.#toCreate(to));
  }

  override contentOf(path: string): Uint8Array {
    return super.contentOf(path.toLowerCase());
  }

  override putFile(path: string, bytes: Uint8Array): void {
    super.putFile(this.#toCreate(path), bytes);
  }

  #toCreate(path: string): string {
    const folded = path.toLowerCase();
    if (!super.exists(folded)) this.#spellings.set(folded, path);
    return folded;
  }
}
