import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Kept } from "./client_memory.ts";

/** What a statement costs beside its text. */
const STATEMENT_BYTES = 200;

/** Prepared statements of one connection: texts, which the node compiles and keeps where they run. */
export class StatementTable<T extends { readonly text: string }> {
  readonly #statements: (T | undefined)[] = [];
  readonly #kept: Kept;
  #characters = 0;

  /** @param kept that of the connection, which clears it at its end */
  constructor(kept: Kept) {
    this.#kept = kept;
  }

  /** @returns the lowest id that is free */
  add(statement: T): number {
    const free = this.#statements.indexOf(undefined);
    const id = free < 0 ? this.#statements.length : free;
    const characters = this.#characters + statement.text.length;
    const { preparedStatementsMax, preparedCharactersMax } = LIMITS;
    if (id >= preparedStatementsMax || characters > preparedCharactersMax) {
      const limit = { name: "preparedStatementsMax", value: preparedStatementsMax };
      const text = `Cannot prepare the statement: the connection holds ${id} already; finalize some`;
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

  /** @returns what was there */
  remove(id: number): T | undefined {
    const statement = this.#statements[id];
    if (statement === undefined) return undefined;
    this.#characters -= statement.text.length;
    this.#kept.give(statement.text.length + STATEMENT_BYTES);
    this.#statements[id] = undefined;
    return statement;
  }
}
