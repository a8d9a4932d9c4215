import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Kept } from "./client_memory.ts";

/** The memory overhead of a statement, in addition to its SQL. */
const STATEMENT_BYTES = 200;

/**
 * One connection's prepared statements. Only the SQL is stored here. Each statement is compiled and cached
 * wherever the node runs it.
 */
export class StatementTable<T extends { readonly text: string }> {
  readonly #statements: (T | undefined)[] = [];
  readonly #kept: Kept;
  #characters = 0;

  /** @param kept the connection's memory account, which the connection clears when it closes */
  constructor(kept: Kept) {
    this.#kept = kept;
  }

  /** @returns the statement's ID, which is the lowest free one */
  add(statement: T): number {
    const free = this.#statements.indexOf(undefined);
    const id = free < 0 ? this.#statements.length : free;
    const characters = this.#characters + statement.text.length;
    const { preparedStatementsMax, preparedCharactersMax } = LIMITS;
    if (id >= preparedStatementsMax || characters > preparedCharactersMax) {
      const limit = { name: "preparedStatementsMax", value: preparedStatementsMax };
      const text =
        `Cannot prepare the statement: the connection already has ${id} prepared statements; finalize some`;
      throw new NodeError("queue_full", text, { limit });
    }
    this.#kept.take(statement.text.length + STATEMENT_BYTES);
    this.#characters = characters;
    this.#statements[id] = statement;
    return id;
  }

  get(id: number): T | undefined {
    return this.#statements[id];
  }

  /** @returns the removed statement, if any */
  remove(id: number): T | undefined {
    const statement = this.#statements[id];
    if (statement === undefined) return undefined;
    this.#characters -= statement.text.length;
    this.#kept.give(statement.text.length + STATEMENT_BYTES);
    this.#statements[id] = undefined;
    return statement;
  }
}
