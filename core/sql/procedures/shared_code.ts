import { createHash } from "node:crypto";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import type { SqlValue } from "../values.ts";
import { packCode, unpackCode } from "./packed_code.ts";

/** Module code that the cluster stores once for all databases. */
export interface SharedModule {
  /** The SHA-256 hash of the code, in hexadecimal. */
  readonly hash: string;
  readonly packed: Uint8Array;
}

/**
 * The first byte of a stored value that holds a hash instead of code. Compressed code never starts with this
 * byte.
 */
const MARK = 0xff;
const HASH_BYTES = 32;
/** Selects the modules that reference shared code. The modules table must exist. */
export const SELECT_SHARED_MODULES = `SELECT id, name, lower(hex(substr(code, 2))) AS hash
  FROM sqlite_walraft_modules WHERE length(code) = ${1 + HASH_BYTES} AND substr(code, 1, 1) = x'ff'`;
/** Selects the hashes of all referenced shared code, as a JSON array. */
export const SELECT_SHARED = `SELECT json_group_array(DISTINCT hash) FROM (${SELECT_SHARED_MODULES})`;
/**
 * The number of trial run results to cache, and the maximum length of each result. A result includes the
 * module's migrations.
 */
const TRIED_MAX = 64;
const TRIED_LENGTH_MAX = 256 * 1024;

/**
 * An executor's cache of module code. Small modules are stored in their database. Large ones are stored once
 * per cluster, and databases keep only the hash. The node sends shared code to any executor that lacks it.
 */
export class SharedCode {
  /** Compressed code by hash, least recently used first. */
  readonly #known = new Map<string, Uint8Array>();
  #bytes = 0;
  /** The description that each module reported in its trial run, keyed by code hash. */
  readonly #facts = new RecentMap<string, string>(TRIED_MAX);

  /**
   * @returns `stored`, which goes into the modules table, and `shared`, which is set if the cluster must
   * store the code
   */
  pack(code: string, mayShare: boolean): { readonly stored: Uint8Array; readonly shared?: SharedModule } {
    const hash = hashOf(code);
    const packed = this.#known.get(hash) ?? packCode(code);
    if (!mayShare || packed.length <= LIMITS.ownCodeBytesMax) return { stored: packed };
    this.add({ hash, packed });
    return { stored: Uint8Array.of(MARK, ...Uint8Array.fromHex(hash)), shared: { hash, packed } };
  }

  /**
   * @param stored the value from the modules table
   * @param module the module name, for error messages
   * @throws NodeError with `module_code` if this executor lacks the code
   */
  unpack(stored: SqlValue | undefined, module: string): string {
    const hash = referencedHash(stored);
    return hash === undefined ? unpackCode(stored) : this.find(hash, module);
  }

  /**
   * Identifies the code without decompressing it. The table's `hash` column cannot be used, because the
   * client chooses its value.
   * @throws NodeError as `unpack` does
   */
  idOf(stored: SqlValue | undefined, module: string): string {
    const hash = referencedHash(stored);
    if (hash !== undefined) return hashOf(this.packed(hash, module));
    return hashOf(stored instanceof Uint8Array ? stored : String(stored));
  }

  /** @throws NodeError as `unpack` does */
  find(hash: string, module: string): string {
    return unpackCode(this.packed(hash, module));
  }

  /** @throws NodeError as `unpack` does */
  packed(hash: string, module: string): Uint8Array {
    const packed = this.#known.get(hash);
    if (packed === undefined) throw lacking(hash, module);
    this.#known.delete(hash);
    this.#known.set(hash, packed);
    return packed;
  }

  add({ hash, packed }: SharedModule): void {
    if (this.#known.has(hash)) return;
    this.#known.set(hash, packed);
    this.#bytes += packed.length;
    for (const [oldest, { length }] of this.#known) {
      if (this.#bytes <= LIMITS.sharedCodeBytesMax) return;
      this.#known.delete(oldest);
      this.#bytes -= length;
    }
  }

  /**
   * Performs a trial run of the code, unless a successful result is cached.
   * @param run performs the trial run and returns the module's description
   */
  tried(code: string, run: () => string): string {
    const hash = hashOf(code);
    const known = this.#facts.get(hash);
    if (known !== undefined) return known;
    const facts = run();
    if (facts.length <= TRIED_LENGTH_MAX) this.#facts.set(hash, facts);
    return facts;
  }
}

function referencedHash(stored: SqlValue | undefined): string | undefined {
  const isHash = stored instanceof Uint8Array && stored.length === 1 + HASH_BYTES && stored[0] === MARK;
  return isHash ? stored.subarray(1).toHex() : undefined;
}

function hashOf(code: string | Uint8Array): string {
  return createHash("sha256").update(code).digest("hex");
}

/**
 * Builds the error for code that this executor lacks. If the cluster has the code, the node sends it to the
 * executor and retries the statement. If the cluster lacks it too, the user receives this error.
 */
function lacking(hash: string, module: string): NodeError {
  const message = `Cannot run the module ${module}: this cluster does not have its code; deploy it again`;
  return new NodeError("not_found", message, { module_code: hash });
}
