import type { SqlParameter } from "../../../../core/sql/values.ts";
import type { StatementText } from "../../../../core/sql_text/statements.ts";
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

/** These words make any statement a write or a locking read. */
const LOCKS = /^(?:UPDATE|DELETE|SHARE)$/;

function kindOf(words: readonly string[]): StatementText["kind"] {
  if (words[0] === "COMMIT") return "commit";
  if (words[0] === "ROLLBACK" && !words.includes("TO")) return "rollback";
  const writes = /^(?:INSERT|REPLACE|CALL)$/.test(words[0] ?? "") ||
    words.some((word) => LOCKS.test(word));
  return writes ? "write" : "read";
}

/** Translates a client's statements one at a time, so that each sees the effects of earlier ones, such as USE. */
export class Script {
  readonly #tokens: MysqlTokens;
  readonly #facts: ServerFacts;
  readonly #parameterTypes: readonly MysqlType[] | undefined;
  /** A statement that has been read but not yet translated. */
  #statement: Statement | undefined;
  #last: Statement | undefined;
  readonly #text: string;

  /**
   * @param text a binary string with one character per byte
   * @param parameterTypes the types of the parameters; without this list, `?` placeholders are not allowed
   */
  constructor(text: string, facts: ServerFacts, parameterTypes?: readonly MysqlType[]) {
    this.#tokens = new MysqlTokens(text);
    this.#text = text;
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
    [this.#last, this.#statement] = [this.#statement, undefined];
    return translated;
  }

  /** Translates the latest statement again. */
  again(): Translated {
    return this.#translate(this.#last!);
  }

  /** Yields the kinds of the remaining statements without translating them. A locking read counts as a write. */
  *rest(): Generator<Pick<StatementText, "kind" | "keyword">> {
    const tokens = new MysqlTokens(this.#text.slice(this.#tokens.peek()?.start ?? Infinity));
    try {
      while (tokens.peek() !== undefined) {
        const words: string[] = [];
        for (let token = tokens.next(); token !== undefined && token.word !== ";"; token = tokens.next()) {
          if (words.length < 3 || LOCKS.test(token.word)) words.push(token.word);
        }
        yield { kind: kindOf(words), keyword: words[0] ?? "" };
      }
    } catch (error) {
      // The script fails when it reaches this statement.
      if (!(error instanceof MysqlFailure)) throw error;
    }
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
