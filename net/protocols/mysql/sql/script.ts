import { MysqlFailure, syntaxFailure } from "../failure.ts";
import { preparedName } from "./forms/prepared.ts";
import { toBinary } from "./literals.ts";
import { readStatement, type Statement } from "./grammar/statement.ts";
import { MysqlTokens } from "./mysql_tokens.ts";
import { type ServerFacts, translate, type Translated } from "./translate.ts";

/** What the client has given a name with PREPARE. @throws MysqlFailure where there is none, or several statements */
export function preparedScript(name: string, facts: ServerFacts): Script {
  const text = facts.own(preparedName(name));
  if (typeof text !== "string") {
    throw new MysqlFailure(1243, "HY000", `Unknown prepared statement handler (${name}) given to EXECUTE`);
  }
  if (/^\s*EXECUTE\b/i.test(text)) throw syntaxFailure("EXECUTE runs no other EXECUTE");
  return new Script(toBinary(text), facts, true);
}

/** The statements of a client's text one by one: what one of them changes, such as the database, the next one is told. */
export class Script {
  readonly #tokens: MysqlTokens;
  readonly #facts: ServerFacts;
  readonly #isPrepared: boolean;
  /** Read, and not translated yet. */
  #statement: Statement | undefined;
  #last: Statement | undefined;

  /**
   * @param text a binary string: one character for each byte
   * @param isPrepared a `?` stands for a value that the client will send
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

  /** @returns undefined at the end @throws TableNeeded: the next call gives the same statement */
  next(): Translated | undefined {
    if (this.#statement === undefined && !this.hasNext) return undefined;
    this.#statement ??= readStatement(this.#tokens, this.#isPrepared);
    const translated = translate(this.#statement, this.#facts);
    [this.#last, this.#statement] = [this.#statement, undefined];
    return translated;
  }

  /** The statement that `next` gave, translated with what is known by now. */
  again(): Translated {
    return translate(this.#last!, this.#facts);
  }
}
