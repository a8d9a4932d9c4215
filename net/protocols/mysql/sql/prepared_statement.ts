import type { SqlParameter, SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure, syntaxFailure } from "../failure.ts";
import { type MysqlType, typeOfValue } from "../values/types.ts";
import { type ClientStatement, toStatement } from "./client_statement.ts";
import { plainValue } from "./parameter_sources.ts";
import { Script } from "./script.ts";
import type { ServerFacts } from "./sql_writer.ts";

/** Tests whether a translation is still valid. */
type Check = (values: readonly SqlParameter[]) => boolean;

/**
 * A statement with `?` placeholders. Its translation depends on the types of the parameters, on table definitions
 * and on variables, so it is translated again when any of them changes.
 */
export class PreparedStatement {
  /** The client's SQL as a binary string. */
  readonly text: string;
  /** The statement stays bound to the database in which it was prepared. */
  readonly #database: string;
  readonly #facts: ServerFacts;
  #last: { readonly statement: ClientStatement; readonly checks: readonly Check[] } | undefined;
  #types: readonly MysqlType[] = [];

  constructor(text: string, facts: ServerFacts) {
    this.text = text;
    this.#database = facts.database;
    this.#facts = facts;
  }

  /**
   * @param values the parameters, or an empty list when the client prepares the statement
   * @param types the types of the parameters, if their values do not determine them
   * @throws MysqlFailure, or TableNeeded
   */
  translate(
    values: readonly SqlParameter[],
    types: readonly MysqlType[] = this.#typesOf(values),
  ): ClientStatement {
    const isSame = types.every((type, at) => type === this.#types[at]) &&
      this.#last?.checks.every((check) => check(values));
    if (isSame) return this.#last!.statement;
    const checks: Check[] = [];
    const inspect = <T>(index: number, classify: (value: SqlValue) => T): T => {
      const found = classify(plainValue(values[index] ?? null));
      checks.push(hasClass(index, classify, found));
      return found;
    };
    const script = new Script(this.text, { ...this.#recording(checks), inspect }, types);
    const translated = script.next();
    if (translated === undefined) throw new MysqlFailure(1065, "42000", "Query was empty");
    if (script.hasNext) throw syntaxFailure("Only one statement can be prepared");
    const statement = toStatement({ ...translated, database: translated.database ?? this.#database });
    [this.#last, this.#types] = [{ statement, checks }, types];
    return statement;
  }

  /** Frees the memory of the translation. */
  forget(): void {
    this.#last = undefined;
  }

  /** NULL is valid for every type, so it does not force a new translation. */
  #typesOf(values: readonly SqlParameter[]): readonly MysqlType[] {
    return values.map((value, at) =>
      value === null && this.#types[at] ? this.#types[at] : typeOfValue(value)
    );
  }

  /** Wraps the server facts so that each read during translation adds a check to `checks`. */
  #recording(checks: Check[]): ServerFacts {
    const facts = this.#facts;
    const seen = new Set<string>();
    const record = <T>(key: string, read: () => T): T => {
      const value = read();
      if (!seen.has(key)) checks.push(() => read() === value);
      seen.add(key);
      return value;
    };
    return {
      database: this.#database,
      countsFound: facts.countsFound,
      isUpgraded: record("upgraded", () => facts.isUpgraded),
      hasVersion8: record("version 8", () => facts.hasVersion8 === true),
      hasVersion11: record("version 11", () => facts.hasVersion11 === true),
      variable: (name) => record(`@@${name}`, () => facts.variable(name)),
      fact: (name) => facts.fact(name),
      own: (name) => record(`@ ${name}`, () => facts.own(name)),
      lock: (call) => facts.lock(call),
      isTemporary: (database, name) =>
        record(`temporary ${database}/${name}`, () => facts.isTemporary?.(database, name) === true),
      isDiscarded: (database, name) =>
        record(`discarded ${database}/${name}`, () => facts.isDiscarded?.(database, name) === true),
      table: (database, name) => record(`${database}/${name}`, () => facts.table(database, name)),
    };
  }
}

/** This is not a closure in `translate`, which would keep the parameter values in memory. */
function hasClass<T>(index: number, classify: (value: SqlValue) => T, found: T): Check {
  return (values) => classify(plainValue(values[index] ?? null)) === found;
}
