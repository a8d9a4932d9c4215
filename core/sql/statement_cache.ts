import { RecentMap } from "../base/collections/recent_map.ts";
import type { CompiledStatement } from "./compiled_statement.ts";

/** Caches compiled statements by `cacheKeyOf`, and finalizes the least recently used ones. */
export class StatementCache {
  readonly #statements: RecentMap<string, CompiledStatement>;

  constructor(countMax: number) {
    this.#statements = new RecentMap(countMax);
  }

  get size(): number {
    return this.#statements.size;
  }

  /** Checks out a statement until `put` returns it. Meanwhile no other caller can take or finalize it. */
  take(key: string): CompiledStatement | undefined {
    const statement = this.#statements.get(key);
    if (statement === undefined || statement.isTaken) return undefined;
    statement.isTaken = true;
    return statement;
  }

  /** The statement must already have been reset. */
  put(key: string, statement: CompiledStatement): void {
    statement.isTaken = false;
    if (this.#statements.get(key) === statement) return;
    const gone = this.#statements.set(key, statement);
    // Finalize the evicted statement unless it is in use. A statement in use is added back by a later `put`.
    if (gone?.isTaken === false) gone.engine.finalize();
  }

  clear(): void {
    for (const { engine, isTaken } of this.#statements.values()) if (!isTaken) engine.finalize();
    this.#statements.clear();
  }
}
