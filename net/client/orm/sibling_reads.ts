/**
 * Prevents lost updates between nested transactions that run concurrently after a join. Before one of them writes, its
 * earlier reads must still have their outcomes, apart from its own changes.
 */
import { invalidArgument } from "../walraft_error.ts";
import {
  outcomeOf,
  type Read,
  READ_BYTES_MAX,
  type ReadSchema,
  RememberedReads,
} from "./remembered_reads.ts";

interface Sibling {
  readonly reads: RememberedReads;
  /** The writer since the results were last verified. The reads are repeated whenever the writer changes. */
  writer: "itself" | "other" | undefined;
}

export class SiblingReads<Owner> {
  readonly #readSchema: ReadSchema;
  readonly #running = new Map<Owner, Sibling>();

  constructor(readSchema: ReadSchema) {
    this.#readSchema = readSchema;
  }

  get owners(): Owner[] {
    return [...this.#running.keys()];
  }

  /** Tracks a nested transaction while `work` runs. */
  async during<T>(owner: Owner, work: () => Promise<T>): Promise<T> {
    this.#running.set(owner, { reads: new RememberedReads(this.#readSchema), writer: undefined });
    try {
      return await work();
    } finally {
      this.#running.delete(owner);
    }
  }

  /** Runs a read on behalf of these nested transactions. Any of them may be joined later. */
  async read(owners: readonly Owner[], read: Read): ReturnType<Read["run"]> {
    const result = read.run();
    const values = await outcomeOf(result);
    for (const owner of owners) this.#running.get(owner)?.reads.add(read, values, READ_BYTES_MAX);
    return await result;
  }

  /** Notes a write that needs no check, because no sibling has joined yet. */
  noteWrite(): void {
    for (const sibling of this.#running.values()) sibling.writer = "itself";
  }

  /**
   * Must be called before each write after a join. No other statement may run until that write has been sent.
   * @throws WalraftError if one of `owners` may base the write on an outdated read
   */
  async checkWrite(owners: readonly Owner[], sql: string | undefined): Promise<void> {
    for (const [owner, sibling] of this.#running) {
      const { reads, writer: previous } = sibling;
      sibling.writer = owners.includes(owner) ? "itself" : "other";
      if (sibling.writer === "other") {
        if (previous === "itself") await reads.refresh();
        reads.noteWrite(sql);
      } else if (previous === "other") requireNone(await reads.findChanged());
    }
  }
}

function requireNone(changed: string | undefined): void {
  if (changed === undefined) return;
  throw invalidArgument(
    `Cannot continue the transaction: a nested transaction would write after a sibling changed what it had read with ${changed}; ` +
      "await each nested transaction before you start another, and move slow work outside them",
  );
}
