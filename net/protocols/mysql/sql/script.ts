import type { SqlParameter } from "../../../../core/sql/values.ts";
import { type MysqlType, typeOfValue } from "../values/types.ts";
import { MysqlFailure, syntaxFailure } from "../failure.ts";
import { KeptStringsNeeded } from "./expressions/parameter_typing.ts";
import { preparedName } from "./forms/prepared.ts";
import { toBinary } from "./literals.ts";
import { readStatement, type Statement } from "./grammar/statement.ts";
import { MysqlTokens } from "./mysql_tokens.ts";
import { plainValue } from "./parameter_sources.ts";
import { withFacts } from "./sql_writer.ts";
import { type ServerFacts, translate, type Translated } from "./translate.ts";

/**
 * Returns the statement that the client named with PREPARE.
 * @throws MysqlFailure if there is no such statement or it is itself an EXECUTE
 */
export function preparedScript(name: string, facts: ServerFacts, values: readonly SqlParameter[]): Script {
  const text = facts.own(preparedName(name));
  if (typeof text !== "string") {
    throw new MysqlFailure(1243, "HY000", `Unknown prepared statement handler (${name}) given to EXECUTE`);
  }
  if (/^\s*EXECUTE\b/i.test(text)) throw syntaxFailure("EXECUTE cannot run another EXECUTE");
  const own = withFacts(facts, { inspect: (index, classify) => classify(plainValue(values[index] ?? null)) });
  return new Script(toBinary(text), own, values.map(typeOfValue));
}

/** Translates a client's statements one at a time, so that each sees the effects of earlier ones, such as USE. */
export class Script {
  readonly #tokens: MysqlTokens;
  readonly #facts: ServerFacts;
  readonly #parameterTypes: readonly MysqlType[] | undefined;
  /** A statement that has been read but not yet translated. */
  #statement: Statement | undefined;

  /**
   * @param text a binary string with one character per byte
   * @param parameterTypes the types of the parameters; without this list, `?` placeholders are not allowed
   */
  constructor(text: string, facts: ServerFacts, parameterTypes?: readonly MysqlType[]) {
    this.#tokens = new MysqlTokens(text);
    this.#facts = facts;
    this.#parameterTypes = parameterTypes;
  }

  get hasNext(): boolean {
    while (this.#tokens.peek()?.word === ";") this.#tokens.next();
    return this.#tokens.peek() !== undefined;
  }

  /**
   * @returns undefined after the last statement
   * @throws TableNeeded, in which case the next call retries the same statement
   */
  next(): Translated | undefined {
    if (this.#statement === undefined && !this.hasNext) return undefined;
    this.#statement ??= readStatement(this.#tokens, this.#parameterTypes !== undefined);
    const translated = this.#translate(this.#statement);
    this.#statement = undefined;
    return translated;
  }

  #translate(statement: Statement): Translated {
    const types = this.#parameterTypes ?? [];
    try {
      return translate(statement, this.#facts, types);
    } catch (error) {
      if (!(error instanceof KeptStringsNeeded)) throw error;
      return translate(
        statement,
        this.#facts,
        types.map((type) => type.kind === "text" ? { ...type, isKept: true } : type),
      );
    }
  }
}
