import { messageOf } from "../../../../core/base/thrown.ts";
import { StatementScanner, type StatementText } from "../../../../core/sql_text/statements.ts";
import type { EncodingOption } from "../../../common/file_encoding.ts";
import { decodeScript } from "./decode_script.ts";
import { adviceFor, dotLineOf, ORIGIN_CHARACTERS_MAX } from "./script_origin.ts";

/** Reads a SQL file as a stream of statements. Errors include the file name and, if known, the line. */
export class ScriptReader {
  readonly #name: string;
  readonly #bytes: AsyncIterable<Uint8Array>;
  readonly #option: EncodingOption;
  #beginning = "";

  /** @param name the file name for error messages */
  constructor(name: string, bytes: AsyncIterable<Uint8Array>, option: EncodingOption) {
    this.#name = name;
    this.#bytes = bytes;
    this.#option = option;
  }

  /** After each chunk of input, yields the statements that are now complete. */
  async *statements(): AsyncGenerator<readonly StatementText[]> {
    const scanner = new StatementScanner();
    for await (const text of this.#texts()) {
      if (this.#beginning.length < ORIGIN_CHARACTERS_MAX) this.#beginning += text;
      yield this.#checked(scanner.push(text));
    }
    const { last, open } = scanner.finish();
    if (open !== "nothing") throw this.failure(undefined, `it ends inside an unclosed ${open}`);
    if (last !== undefined) yield this.#checked([last]);
  }

  async *#texts(): AsyncGenerator<string> {
    try {
      yield* decodeScript(this.#bytes, this.#option);
    } catch (cause) {
      throw new Error(`Cannot load ${this.#name}: ${messageOf(cause)}`, { cause });
    }
  }

  /** Rejects dot commands and NUL characters, for which SQLite would give an unclear error or no error at all. */
  #checked(statements: readonly StatementText[]): readonly StatementText[] {
    for (const statement of statements) {
      const dotLine = dotLineOf(statement.text);
      if (dotLine !== undefined) {
        const problem =
          `"${dotLine}" is a shell command, not SQL; remove the line, or run the script with walraft shell ` +
          "(after walraft create, if the database is new)";
        throw this.failure(statement, problem);
      }
      if (!statement.text.includes("\0")) continue;
      throw this.failure(
        statement,
        "it contains a NUL character, at which SQLite would stop reading; remove it",
      );
    }
    return statements;
  }

  /** Creates the error for a failed statement, with any advice that applies to the script. */
  failure(statement: StatementText | undefined, problem: string, cause?: unknown): Error {
    const place = statement === undefined ? "" : `:${statement.line}`;
    return new Error(`Cannot load ${this.#name}${place}: ${this.explain(problem)}`, { cause });
  }

  explain(problem: string): string {
    const advice = adviceFor(this.#beginning.slice(0, ORIGIN_CHARACTERS_MAX));
    return advice === undefined ? problem : `${problem}; ${advice}`;
  }
}
