import type { IHasher } from "hash-wasm";
import { FacadeVFS } from "wa-sqlite/src/FacadeVFS.js";
import { GrpcError } from "../../net/protocols/grpsqlite/grpc_status.ts";
import type { CallTable, MessageOf } from "../../net/protocols/grpsqlite/protobuf.ts";

/**
 * Makes a call and blocks until the response arrives.
 * @throws GrpcError
 */
export type SendCall<T extends CallTable> = <C extends keyof T & string>(
  name: C,
  request: Partial<MessageOf<T[C]["request"]>>,
) => MessageOf<T[C]["response"]>;

export interface Module {
  readonly HEAPU8: Uint8Array;
  UTF8ToString(pointer: number): string;
}

export interface VfsParts {
  readonly module: Module;
  /** XXH3-64. */
  readonly hash: IHasher;
}

/** SQLite result codes. */
export const Code = {
  ok: 0,
  error: 1,
  notFound: 12,
  cannotOpen: 14,
  read: 266,
  write: 778,
  truncate: 1546,
  size: 1802,
  delete: 2570,
  close: 4106,
} as const;
export const OPEN_READ_ONLY = 1;
export const OPEN_MAIN = 0x100;
export const FileControl = { pragma: 14, sync: 21, begin: 31, commit: 32, rollback: 33 } as const;

/** The code shared by both versions of the simulated gRPSQLite VFS. */
export class VfsBase extends (FacadeVFS as new (name: string, module: object) => object) {
  /** The error message of the most recent failed call. */
  refusal = "";
  readonly #hash: IHasher;

  constructor({ module, hash }: VfsParts) {
    super("grpsqlite", module);
    this.#hash = hash;
  }

  checksum(bytes: Uint8Array): bigint {
    return BigInt(`0x${this.#hash.init().update(bytes).digest()}`);
  }

  /** Runs `work`. If the server rejects a call, returns `code` instead of the result. */
  try(code: number, work: () => void): number {
    try {
      work();
      return Code.ok;
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      this.refusal = error.message;
      return code;
    }
  }
}
