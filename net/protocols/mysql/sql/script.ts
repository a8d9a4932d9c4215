import { MysqlFailure, syntaxFailure } from "../failure.ts";
import { preparedName } from "./forms/prepared.ts";
import { toBinary } from "./literals.ts";
import { readStatement, type Statement } from "./grammar/statement.ts";
import { MysqlTokens } from "./mysql_tokens.ts";
import { type ServerFacts, translate, type Translated } from "./translate.ts";

/**
 * Returns the statement that the client named with PREPARE.
 * @throws MysqlFailure if there is no such statement or it is itself an EXECUTE
 */
export function preparedScript(name: string, facts: ServerFacts): Script {
  const text = facts.own(preparedName(name));
  if (typeof text !== "string") {
    throw new MysqlFailure(1243, "HY000", `Unknown prepared statement handler (${name}) given to EXECUTE`);
  }
  if (/^\s*EXECUTE\b/i.test(text)) throw syntaxFailure("EXECUTE cannot run another EXECUTE");
  return new Script(toBinary(text), facts, true);
}

/** Translates a client's statements one at a time, so that each sees the effects of earlier ones, such as USE. */
export class Script {
  readonly #tokens: MysqlTokens;
  readonly #facts: ServerFacts;
  readonly #isPrepared: boolean;
  /** A statement that has been read but not yet translated. */
  #statement: Statement | undefined;
  #last: Statement | undefined;

  /**
   * @param text a binary string with one character per byte
   * @param isPrepared whether `?` placeholders are allowed
   */
  constructor(text: string, facts: ServerFacts, isPrepared = false) {
    this.#tokens = new MysqlTokens(text);
    this.#facts = facts;
    this.#isPrepared = isPrepared;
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
    this.#statement ??= readStatement(this.#tokens, this.#isPrepared);
    const translated = translate(this.#statement, this.#facts);
    [this.#last, this.#statement] = [this.#statement, undefined];
    return translated;
  }

  /** Translates the last statement again, using any table definitions that were loaded after the first attempt. */
  again(): Translated {
    return translate(this.#last!, this.#facts);
  }
}
