/** Recognizes the statements that create, change and drop temporary objects. */
import { foldCase, nameOf, tokensOf } from "./sql_tokens.ts";
import { statementsOf } from "./statements.ts";

/** The start of a CREATE, DROP or ALTER statement. All words and names are in lowercase. */
interface SchemaStatement {
  readonly verb: string;
  readonly type: string;
  /** `temp` for CREATE TEMP, and otherwise the qualifier of the name, if any. */
  readonly schema: string | undefined;
  readonly name: string;
  /** The offset of the name in the SQL. */
  readonly start: number;
  /** The table of a new index, or the new name of a renamed table. */
  readonly other: string | undefined;
}

/** Rules out most statements by their first characters. */
const MAY_CHANGE_SCHEMA = /^\s*(?:create|drop|alter|--|\/\*)/i;
/** The number of tokens in `CREATE UNIQUE INDEX IF NOT EXISTS s.i ON t`, the longest form. */
const HEAD_TOKENS_MAX = 11;

/** A quick test that is false for most SQL without temporary objects. */
export function mentionsTemporary(sql: string): boolean {
  return /\btemp(?:orary)?\b/i.test(sql);
}

/** Whether the SQL has several statements, which may share temporary objects. */
export function mayShareTemporary(sql: string): boolean {
  return mentionsTemporary(sql) && statementsOf(sql).drop(1).next().done !== true;
}

export function schemaStatementOf(sql: string): SchemaStatement | undefined {
  if (!MAY_CHANGE_SCHEMA.test(sql)) return undefined;
  const tokens = tokensOf(sql).take(HEAD_TOKENS_MAX).toArray();
  const take = (...words: string[]): string | undefined =>
    words.includes(foldCase(tokens[0]?.text ?? "")) ? foldCase(tokens.shift()!.text) : undefined;
  const takeName = (): string | undefined => tokens[0] && foldCase(nameOf(tokens.shift()!));
  const verb = take("create", "drop", "alter");
  let schema = take("temp", "temporary") && "temp";
  take("unique", "virtual");
  const type = take("table", "view", "index", "trigger");
  if (verb !== "alter" && take("if")) tokens.splice(0, verb === "create" ? 2 : 1);
  if (tokens[1]?.text === ".") {
    schema = takeName();
    take(".");
  }
  if (verb === undefined || type === undefined || tokens[0] === undefined) return undefined;
  const { start } = tokens[0];
  const name = takeName()!;
  const other = take("on") || (take("rename") && take("to")) ? takeName() : undefined;
  return { verb, type, schema, name, start, other };
}

export function createsTemporary(sql: string): boolean {
  const statement = schemaStatementOf(sql);
  return statement?.verb === "create" && statement.schema === "temp";
}

/** Follows a script, and tracks the temporary tables, views and triggers that may still exist. */
export class TemporaryNames {
  /** Each entry has the form `type name`. */
  readonly #existing = new Set<string>();
  readonly #dropped: string[] = [];

  get isEmpty(): boolean {
    return this.#existing.size === 0;
  }

  note(sql: string): void {
    // A rollback to a savepoint can restore dropped objects.
    if (/^ROLLBACK\b/i.test(sql)) this.#dropped.splice(0).forEach((key) => this.#existing.add(key));
    const statement = schemaStatementOf(sql);
    if (statement === undefined || statement.type === "index" || statement.schema === "main") return;
    const { verb, type, schema, name, other } = statement;
    const key = `${type} ${name}`;
    if (verb === "create") {
      if (schema === "temp") this.#existing.add(key);
    } else if (this.#existing.delete(key)) {
      this.#dropped.push(key);
      if (verb === "alter") this.#existing.add(`${type} ${other ?? name}`);
    }
  }
}
