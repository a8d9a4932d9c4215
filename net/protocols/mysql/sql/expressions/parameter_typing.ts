/**
 * MySQL gives each parameter the type of the values next to it, which can turn a string into 0 or NULL. If any
 * value needs a wider type, however, MySQL prepares the statement again, and all strings remain strings.
 */
import type { SqlValue } from "../../../../../core/sql/values.ts";
import { isNumeric } from "../../values/types.ts";
import type { Context, Value } from "./value.ts";

/** Thrown if the statement must be translated again with `TextType.isKept`. */
export class KeptStringsNeeded extends Error {
  override readonly name = "KeptStringsNeeded";
}

export class ParameterTyping {
  #losesString = false;
  /** Each test tells whether a parameter needs a wider type. They run only for a statement that loses a string. */
  readonly #tests: (() => boolean)[] = [];

  /** Records that a string parameter does not fit the type that it is converted to. */
  loseString(): void {
    this.#losesString = true;
    this.#check();
  }

  /** Records operands whose parameters take the type of the other operands. */
  compare(context: Context, values: readonly Value[]): void {
    const model = values.find(({ parameter }) => parameter === undefined)?.type.kind ?? "text";
    for (const { parameter, type } of values) {
      if (parameter === undefined || parameter.convert !== undefined) continue;
      this.#tests.push(() => {
        if (model === "text") return isNumeric(type);
        if (type.kind === "double") return model === "integer" || model === "decimal";
        return model === "integer" && context.inspect(parameter, hasFraction) === true;
      });
    }
    this.#check();
  }

  #check(): void {
    if (this.#losesString && this.#tests.splice(0).some((test) => test())) throw new KeptStringsNeeded();
  }
}

function hasFraction(value: SqlValue): boolean {
  return /^-?\d*\.\d+$/.test(String(value));
}
