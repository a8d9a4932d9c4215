import { createHash } from "node:crypto";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { RecentMap } from "../../base/recent_map.ts";
import type { SqlValue } from "../values.ts";
import { packCode, unpackCode } from "./packed_code.ts";

/** The code of a module as the cluster has it, once for all databases. */
export interface SharedModule {
  /** SHA-256 of the code, in hexadecimal digits. */
  readonly hash: string;
  readonly packed: Uint8Array;
}

/** In front of the hash that a database has in place of long code: no packed code begins so. */
const MARK = 0xff;
const HASH_BYTES = 32;
/** Modules whose code is elsewhere. There has to be the table. */
export const SELECT_SHARED_MODULES = `SELECT id, name, lower(hex(substr(code, 2))) AS hash
  FROM sqlite_walraft_modules WHERE length(code) = ${1 + HASH_BYTES} AND substr(code, 1, 1) = x'ff'`;
/** The hashes of all these, as JSON. */
export const SELECT_SHARED = `SELECT json_group_array(DISTINCT hash) FROM (${SELECT_SHARED_MODULES})`;
/** Modules whose trial is remembered, and the length of what each may tell then: its migrations are part of that. */
const TRIED_MAX = 64;
const TRIED_LENGTH_MAX = 256 * 1024;

/**
 * The code of modules, as far as an executor knows it. Short code lies in its database. Long code lies in the cluster once, and its
 * databases have the hash: the node brings it to an executor that lacks it.
 */
export class SharedCode {
  /** What was used least recently first. */
  readonly #known = new Map<string, Uint8Array>();
  #bytes = 0;
  /** What code has told of itself, by its hash. */
  readonly #facts = new RecentMap<string, string>(TRIED_MAX);

  /** @returns what the table of modules has then; `shared` is what the cluster has to have */
  pack(code: string, mayShare: boolean): { readonly stored: Uint8Array; readonly shared?: SharedModule } {
    const hash = hashOf(code);
    const packed = this.#known.get(hash) ?? packCode(code);
    if (!mayShare || packed.length <= LIMITS.ownCodeBytesMax) return { stored: packed };
    this.add({ hash, packed });
    return { stored: Uint8Array.of(MARK, ...Uint8Array.fromHex(hash)), shared: { hash, packed } };
  }

  /**
   * @param stored what the table of modules has
   * @param module for an error
   * @throws NodeError with `module_code` when this executor lacks the code
   */
  unpack(stored: SqlValue | undefined, module: string): string {
    const isHash = stored instanceof Uint8Array && stored.length === 1 + HASH_BYTES && stored[0] === MARK;
    return isHash ? this.find(stored.subarray(1).toHex(), module) : unpackCode(stored);
  }

  /** @throws NodeError as `unpack` */
  find(hash: string, module: string): string {
    return unpackCode(this.packed(hash, module));
  }

  /** @throws NodeError as `unpack` */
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

  /** Runs the code on trial, unless it has passed here already. @param run gives what the code tells of itself */
  tried(code: string, run: () => string): string {
    const hash = hashOf(code);
    const known = this.#facts.get(hash);
    if (known !== undefined) return known;
    const facts = run();
    if (facts.length <= TRIED_LENGTH_MAX) this.#facts.set(hash, facts);
    return facts;
  }
}

function hashOf(code: string): string {
  return createHash("sha256").update(code).digest("hex");
}

/** The node runs the statement again if the cluster has the code. If not, the user gets these words. */
function lacking(hash: string, module: string): NodeError {
  const message = `Cannot run the module ${module}: this cluster does not have its code; deploy it again`;
  return new NodeError("not_found", message, { module_code: hash });
}
