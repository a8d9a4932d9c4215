import { type EngineHost, ResultCode, StorageClass } from "../engine.ts";
import { toInteger } from "./int64.ts";
import type { Signature } from "./int64_adapter.ts";
import type { PageCacheMethods } from "./selective_page_cache.ts";
import type {
  AuthorizerCallback,
  CompareCallback,
  RowHook,
  SqlFunction,
  SqliteVfs,
} from "./sqlite_module.ts";
import type { SqliteWasmMemory } from "./sqlite_wasm_memory.ts";
import type { SqliteWasmExports } from "./sqlite_wasm_module.ts";

/** The signatures of the functions that C calls, in function table order. */
export const CALLBACKS = {
  xOpen: "iiiii:i",
  xDelete: "iii:i",
  xAccess: "iiii:i",
  xFullPathname: "iiii:i",
  xRandomness: "iii:i",
  xSleep: "ii:i",
  xCurrentTime: "ii:i",
  xGetLastError: "iii:i",
  xCurrentTimeInt64: "ii:i",
  xClose: "i:i",
  xRead: "iiiI:i",
  xWrite: "iiiI:i",
  xTruncate: "iI:i",
  xSync: "ii:i",
  xFileSize: "ii:i",
  xLock: "ii:i",
  xUnlock: "ii:i",
  xCheckReservedLock: "ii:i",
  xFileControl: "iii:i",
  xSectorSize: "i:i",
  xDeviceCharacteristics: "i:i",
  authorize: "iiiiii:i",
  progress: "i:i",
  preupdate: "iiiiiII:",
  runFunction: "iii:",
  finishAggregate: "i:",
  collate: "iiiii:i",
  truncateCache: "ii:",
  resizeCache: "ii:",
} as const satisfies Record<string, Signature>;

type CallbackName = keyof typeof CALLBACKS;

const WORD_BYTES = 4;
/** What JavaScript's work costs in SQLite's steps: each callback, and each byte of a page or of another value. */
const STEPS = { call: 32, pageByte: 1 / 8, valueByte: 1 / 4 };
/** The size of `sqlite3_file`, which holds only the pointer to its methods. */
const FILE_BYTES = 4;
/** Version 2 has `xCurrentTimeInt64` but no system call table. */
const VFS_VERSION = 2;
/** Version 1 has no shared memory or memory-mapped pages. */
const METHODS_VERSION = 1;
const FILE_METHODS: readonly CallbackName[] = [
  "xClose",
  "xRead",
  "xWrite",
  "xTruncate",
  "xSync",
  "xFileSize",
  "xLock",
  "xUnlock",
  "xCheckReservedLock",
  "xFileControl",
  "xSectorSize",
  "xDeviceCharacteristics",
];

/** The JavaScript side of one connection: its VFS, clock, authorizer, progress handler and SQL functions. */
export class ConnectionCallbacks {
  vfs!: SqliteVfs;
  /** The address of the `sqlite3_io_methods` struct. */
  fileMethods = 0;
  authorize: AuthorizerCallback = () => 0;
  progress: () => number = () => 0;
  rowHook: RowHook = () => {};
  /** The SQL functions. Each function is registered with its array index as its SQLite user data. */
  readonly sqlFunctions: SqlFunction[] = [];
  /** The collations, indexed like `sqlFunctions`. */
  readonly collations: CompareCallback[] = [];
  /** True while the engine runs its own SQL, which bypasses the authorizer. */
  isInternal = false;
  /** See `SqliteInstance.failure`. */
  failure: unknown = undefined;

  constructor(readonly clock: EngineHost["clock"], public workLimit?: EngineHost["workLimit"]) {}

  /** See `WorkLimit`. JavaScript may catch the exception, so every later step throws it again. */
  count(steps: number): void {
    if (this.failure !== undefined) throw this.failure;
    try {
      this.workLimit?.count(steps);
    } catch (error) {
      throw this.failure = error;
    }
  }

  /** Counts a callback that handles values of this size. */
  countBytes(bytes: number): void {
    this.count(STEPS.call + bytes * STEPS.valueByte);
  }

  /** Throws if the connection has a `WorkLimit`. */
  abortIfLimited(): void {
    try {
      this.workLimit?.abort();
    } catch (error) {
      throw this.failure ??= error;
    }
  }

  /**
   * Writes the `sqlite3_vfs` and `sqlite3_io_methods` structs into the instance's memory. They are never
   * freed.
   *
   * @param addressOf returns the C function pointer for a callback
   * @returns the address of the `sqlite3_vfs`
   */
  layOut(
    vfs: SqliteVfs,
    memory: SqliteWasmMemory,
    addressOf: (name: CallbackName) => number,
    allocate: (bytes: number) => number,
  ): number {
    this.vfs = vfs;
    const words = (values: readonly number[]): number => {
      const address = allocate(values.length * WORD_BYTES);
      memory.words.set(values, address / WORD_BYTES);
      return address;
    };
    this.fileMethods = words([METHODS_VERSION, ...FILE_METHODS.map(addressOf)]);
    const nameBytes = new TextEncoder().encode(`${vfs.name}\0`);
    const name = allocate(nameBytes.length);
    memory.bytes.set(nameBytes, name);
    const [next, applicationData] = [0, 0];
    const [open, load] = [["xOpen", "xDelete", "xAccess", "xFullPathname"] as const, [0, 0, 0, 0]];
    const rest = ["xRandomness", "xSleep", "xCurrentTime", "xGetLastError", "xCurrentTimeInt64"] as const;
    return words([
      ...[VFS_VERSION, FILE_BYTES, vfs.mxPathname, next, name, applicationData],
      ...open.map(addressOf),
      ...load,
      ...rest.map(addressOf),
    ]);
  }
}

/** The callbacks of a vacant instance. SQLite calls none of them while it initializes. */
const NO_CONNECTION = new ConnectionCallbacks({ wallMs: () => 0 });

/** The functions in one instance's function table. They forward to the connection that occupies the instance. */
export class SqliteWasmCallbacks {
  readonly #memory: SqliteWasmMemory;
  current = NO_CONNECTION;
  pageCache!: PageCacheMethods;

  constructor(memory: SqliteWasmMemory) {
    this.#memory = memory;
  }

  get #vfs(): SqliteVfs {
    return this.current.vfs;
  }

  /** Drops the reference to the connection, so that it can be collected. */
  forget(): void {
    this.current = NO_CONNECTION;
  }

  functions(c: SqliteWasmExports): Record<CallbackName, (...values: number[]) => number | void> {
    // A function's user data is its index in `sqlFunctions`.
    const placeOf = c.sqlite3_user_data;
    const authorize: AuthorizerCallback = (application, action, first, second, database, inner) => {
      const { current } = this;
      current.countBytes(0);
      return current.isInternal ? 0 : current.authorize(application, action, first, second, database, inner);
    };
    const progress = (): number => this.current.progress();
    // For a deleted row, SQLite passes the old rowid as the new one too.
    const preupdate = (...[, , operation, schema, table, , , low, high]: number[]): void => {
      this.current.countBytes(0);
      this.current.rowHook(operation!, table!, schema!, toInteger(low!, high!));
    };
    const runFunction = (context: number, count: number, values: number): void => {
      const { current } = this;
      if (current.workLimit !== undefined) current.countBytes(this.#argumentBytes(c, count, values));
      current.sqlFunctions[placeOf(context)]!.run(context, count, values);
    };
    const finishAggregate = (context: number): void =>
      this.current.sqlFunctions[placeOf(context)]!.finish!(context);
    const collate = (place: number, aLength: number, a: number, bLength: number, b: number): number => {
      this.current.countBytes(aLength + bLength);
      return this.current.collations[place]!(aLength, a, bLength, b);
    };
    const truncateCache = (cache: number, first: number): void =>
      this.pageCache.truncateCache(cache, first, this.#vfs.takeOutdatedPages());
    const resizeCache = (cache: number, pageCount: number): void =>
      this.pageCache.resizeCache(cache, pageCount);
    return {
      ...this.#vfsFunctions(),
      authorize,
      progress,
      preupdate,
      runFunction,
      finishAggregate,
      collate,
      truncateCache,
      resizeCache,
    } as Record<
      CallbackName,
      (...values: number[]) => number | void
    >;
  }

  #vfsFunctions(): { readonly [Name in keyof SqliteVfs & CallbackName]: SqliteVfs[Name] } {
    return {
      xOpen: (vfs, name, file, flags, flagsOut) => this.#open(vfs, name, file, flags, flagsOut),
      xDelete: (vfs, name, sync) => this.#vfs.xDelete(vfs, name, sync),
      xAccess: (vfs, name, flags, out) => this.#vfs.xAccess(vfs, name, flags, out),
      xFullPathname: (vfs, name, bytesMax, out) => this.#vfs.xFullPathname(vfs, name, bytesMax, out),
      xRandomness: (vfs, bytes, out) => this.#vfs.xRandomness(vfs, bytes, out),
      xSleep: (vfs, microseconds) => this.#vfs.xSleep(vfs, microseconds),
      xCurrentTime: (vfs, out) => this.#vfs.xCurrentTime(vfs, out),
      xGetLastError: (vfs, bytes, out) => this.#vfs.xGetLastError(vfs, bytes, out),
      xCurrentTimeInt64: (vfs, out) => this.#vfs.xCurrentTimeInt64(vfs, out),
      xClose: (file) => this.#vfs.xClose(file),
      xRead: (file, data, bytes, low, high) => {
        this.current.count(STEPS.call + bytes * STEPS.pageByte);
        return this.#vfs.xRead(file, data, bytes, low, high);
      },
      xWrite: (file, data, bytes, low, high) => {
        this.current.count(STEPS.call + bytes * STEPS.pageByte);
        const code = this.#vfs.xWrite(file, data, bytes, low, high);
        if (code === ResultCode.full) this.current.abortIfLimited();
        return code;
      },
      xTruncate: (file, low, high) => this.#vfs.xTruncate(file, low, high),
      xSync: (file, flags) => this.#vfs.xSync(file, flags),
      xFileSize: (file, out) => this.#vfs.xFileSize(file, out),
      xLock: (file, level) => this.#vfs.xLock(file, level),
      xUnlock: (file, level) => this.#vfs.xUnlock(file, level),
      xCheckReservedLock: (file, out) => this.#vfs.xCheckReservedLock(file, out),
      xFileControl: (file, operation, argument) => this.#vfs.xFileControl(file, operation, argument),
      xSectorSize: (file) => this.#vfs.xSectorSize(file),
      xDeviceCharacteristics: (file) => this.#vfs.xDeviceCharacteristics(file),
    };
  }

  #argumentBytes(c: SqliteWasmExports, count: number, values: number): number {
    let bytes = 0;
    for (let at = 0; at < count; at++) {
      const value = this.#memory.words[values / WORD_BYTES + at]!;
      const type = c.sqlite3_value_type(value);
      if (type === StorageClass.text || type === StorageClass.blob) bytes += c.sqlite3_value_bytes(value);
    }
    return bytes;
  }

  /**
   * Implements `xOpen`. On failure, the file's methods pointer must be null, or SQLite would call `xClose` on
   * a file that was never opened.
   */
  #open(vfs: number, name: number, file: number, flags: number, flagsOut: number): number {
    const code = this.#vfs.xOpen(vfs, name, file, flags, flagsOut);
    this.#memory.words[file >> 2] = code === 0 ? this.current.fileMethods : 0;
    return code;
  }
}
