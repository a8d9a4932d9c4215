import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { type ClientMemory, Kept } from "../../server/sessions/client_memory.ts";

/** SQL strings that a client has stored and refers to by ID. */
export class StoredSql {
  readonly #sqlById = new Map<number, string>();
  readonly #kept: Kept;
  #isClosed = false;

  constructor(memory: ClientMemory, database: string) {
    this.#kept = new Kept(memory, () => database);
  }

  /** @throws NodeError */
  add(id: number, sql: string): void {
    if (this.#isClosed) throw new NodeError("bad_request", "Cannot store the SQL: its stream is closed");
    if (this.#sqlById.has(id)) {
      throw new NodeError("bad_request", `Cannot store the SQL: ID ${id} is already in use`);
    }
    if (this.#sqlById.size >= LIMITS.hranaStoredTextsMax) {
      const limit = { name: "hranaStoredTextsMax", value: LIMITS.hranaStoredTextsMax };
      throw new NodeError(
        "queue_full",
        `Cannot store the SQL: ${limit.value} statements are already stored; close some`,
        { limit },
      );
    }
    this.#kept.take(sql.length);
    this.#sqlById.set(id, sql);
  }

  get isEmpty(): boolean {
    return this.#sqlById.size === 0;
  }

  get entries(): [id: number, sql: string][] {
    return [...this.#sqlById];
  }

  get(id: number): string | undefined {
    return this.#sqlById.get(id);
  }

  remove(id: number): void {
    this.#kept.give(this.#sqlById.get(id)?.length ?? 0);
    this.#sqlById.delete(id);
  }

  /** Releases all stored SQL. After this, `add` fails, because newly added SQL would never be released. */
  close(): void {
    this.#isClosed = true;
    this.#kept.clear();
    this.#sqlById.clear();
  }
}
