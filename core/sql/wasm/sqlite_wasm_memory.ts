const PAGE_BYTES = 65_536;
/**
 * The module's minimum memory size, which is also the initial size in the package's own loader. Untouched
 * pages cost nothing.
 */
const INITIAL_PAGES = 128;
/**
 * The memory grows by more than the requested amount, so that it grows less often. Each growth replaces every
 * typed array view.
 */
const GROWTH_FACTOR = 1.2;
const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** One instance's memory. It is created in JavaScript and imported, which lets walraft set its maximum. */
export class SqliteWasmMemory {
  readonly memory: WebAssembly.Memory;
  readonly bytesMax: number;
  bytes: Uint8Array;
  words: Int32Array;

  /**
   * @param bytesMax the memory limit, which includes the module's stack and constants. It is rounded up to
   * whole pages.
   */
  constructor(bytesMax: number) {
    const maximum = Math.max(INITIAL_PAGES, Math.ceil(bytesMax / PAGE_BYTES));
    this.memory = new WebAssembly.Memory({ initial: INITIAL_PAGES, maximum });
    this.bytesMax = maximum * PAGE_BYTES;
    this.bytes = new Uint8Array(this.memory.buffer);
    this.words = new Int32Array(this.memory.buffer);
  }

  /** Returns false if the memory cannot grow. `malloc` then returns 0, and SQLite reports SQLITE_NOMEM. */
  growTo(bytes: number): boolean {
    if (bytes > this.bytesMax) return false;
    const wanted = Math.min(Math.max(bytes, this.bytes.length * GROWTH_FACTOR), this.bytesMax);
    try {
      this.memory.grow(Math.ceil((wanted - this.bytes.length) / PAGE_BYTES));
    } catch {
      return false;
    }
    this.bytes = new Uint8Array(this.memory.buffer);
    this.words = new Int32Array(this.memory.buffer);
    return true;
  }

  /**
   * Reads a NUL-terminated UTF-8 string, optimized for short ASCII names.
   * @throws Error if the string runs past the end of memory
   */
  textAt(pointer: number): string {
    const { bytes } = this;
    let result = "";
    for (let position = pointer;; position += 1) {
      const byte = bytes[position];
      if (byte === 0) return result;
      if (byte === undefined) throw new Error(`SQLite returned an unterminated string at address ${pointer}`);
      if (byte > 0x7f) return UTF8.decode(bytes.subarray(pointer, bytes.indexOf(0, position)));
      result += String.fromCharCode(byte);
    }
  }
}
