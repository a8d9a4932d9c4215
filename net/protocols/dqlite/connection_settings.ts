import type { DqliteSetting } from "../../../core/sql_text/statement_options.ts";
import { isSwitchedOn } from "../../../core/sql_text/foreign_keys_switch.ts";
import { likeAsGlob } from "../../../core/sql_text/like_as_glob.ts";
import { isWritingPragma, parsePragma } from "../../../core/sql_text/pragma.ts";
import type { StatementText } from "../../../core/sql_text/statements.ts";
import { schemaStatementOf } from "../../../core/sql_text/temporary_names.ts";
import { TokenReader } from "../../../core/sql_text/token_reader.ts";
import { type Principal, requirePermission } from "../../common/principal.ts";

const NAMES = ["query_only", "case_sensitive_like", "ignore_check_constraints"] as const;
type Name = typeof NAMES[number];

/** The PRAGMAs that only the dqlite port accepts. As in SQLite, they last until the connection closes. */
export class ConnectionSettings {
  readonly #principal: Principal;
  readonly #database: string;
  readonly #on = new Set<Name>();

  constructor(principal: Principal, database: string) {
    this.#principal = principal;
    this.#database = database;
  }

  /**
   * Applies the statement if it changes one of the settings.
   * @throws NodeError forbidden
   */
  obey(statement: StatementText): void {
    const pragma = pragmaOf(statement);
    if (pragma?.value === undefined) return;
    if (!isSwitchedOn(pragma.value)) return void this.#on.delete(pragma.name);
    if (pragma.name === "ignore_check_constraints") {
      requirePermission(this.#principal, "schema", this.#database);
    }
    this.#on.add(pragma.name);
  }

  /** Whether `query_only` forbids the statement. */
  forbids({ kind, text }: StatementText): boolean {
    if (!this.#on.has("query_only")) return false;
    return kind === "write" || kind === "call" || kind === "begin_immediate" || isWritingPragma(text);
  }

  /** Returns the statement that the session must run or describe instead. */
  translate(statement: StatementText): StatementText {
    const { kind, keyword, text } = statement;
    const pragma = pragmaOf(statement);
    if (pragma !== undefined) {
      // SQLite cannot report the value of case_sensitive_like.
      const hasRow = pragma.value === undefined && pragma.name !== "case_sensitive_like";
      const query = `SELECT ${Number(this.#on.has(pragma.name))} AS ${pragma.name} WHERE ${Number(hasRow)}`;
      return { ...statement, keyword: "SELECT", text: query };
    }
    if ((kind !== "read" && kind !== "write") || keyword === "PRAGMA") return statement;
    const settings: DqliteSetting[] = [];
    if (text.includes('"')) settings.push("quoted_strings");
    if (kind === "write" && this.#on.has("ignore_check_constraints")) {
      settings.push("ignore_check_constraints");
    }
    const isSensitive = this.#on.has("case_sensitive_like") && !definesSchema(text);
    if (isSensitive) settings.push("case_sensitive_like");
    if (settings.length === 0) return statement;
    const body = isSensitive && /like/i.test(text) ? likeAsGlob(text) : text;
    return { ...statement, text: body, options: { dqliteSettings: settings } };
  }
}

function pragmaOf({ keyword, text }: StatementText): { name: Name; value: string | undefined } | undefined {
  const pragma = keyword === "PRAGMA" ? parsePragma(text) : undefined;
  const name = pragma && NAMES.find((each) => each === pragma.name);
  return name && { name, value: pragma?.value };
}

/** Whether the statement's expressions are stored, and so must mean the same to all clients. */
function definesSchema(sql: string): boolean {
  const statement = schemaStatementOf(sql);
  if (statement === undefined) return false;
  const reader = new TokenReader(sql.slice(statement.start));
  // CREATE TABLE … AS stores only the result of its query.
  return statement.type !== "table" || !(reader.takeQualifiedName() && reader.take("as"));
}
