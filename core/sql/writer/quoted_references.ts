/**
 * Views and triggers may contain double-quoted strings. SQLite 3.53 therefore lets a column be dropped or renamed while they
 * still name it in double quotes, and the name becomes a string. Such a view or trigger can be neither used nor
 * committed, but the transaction may still replace it.
 */
import { foldCase, tokensOf, unquote } from "../../sql_text/sql_tokens.ts";
import { TokenReader } from "../../sql_text/token_reader.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { ResultCode, SqliteError } from "../engine.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import { quoteName } from "../../sql_text/quote_name.ts";

const SAVEPOINT = "walraft_column_trial";
const SCRATCH_TABLE = "main.walraft_column_trial";
const OBJECTS = "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE type IN ('view', 'trigger')";
const ALL_OBJECTS = `${OBJECTS} UNION ALL ${OBJECTS.replace("sqlite_", "sqlite_temp_")}`;
const BECOMES_STRING =
  /^error in .* after (drop column|rename): no such column: ".*" - should this be a string/s;
/** The statements that run no view or trigger. */
const DEFINITIONS = [
  "alter",
  "drop view",
  "drop trigger",
  "create view",
  "create trigger",
  "create index",
  "create unique index",
];

/** A view or trigger. `name` and `table` are in lowercase. */
interface SchemaObject {
  readonly type: string;
  readonly name: string;
  readonly table: string;
  readonly sql: string;
}

/** An object that mentioned a column when that column was removed. */
interface Suspect {
  readonly object: SchemaObject;
  readonly column: string;
  /** How many of the object's strings already equaled the column's name. */
  readonly stringCount: number;
  readonly change: string;
}

export class QuotedReferences {
  readonly #session: SqlSession;
  /** Checks read the current schema, so a rollback to a savepoint need not remove entries. */
  #suspects: Suspect[] = [];

  constructor(session: SqlSession) {
    this.#session = session;
  }

  reset(): void {
    if (this.#suspects.length > 0) this.#suspects = [];
  }

  /** @throws SqliteError if the statement may run a view or trigger in which a name has become a string */
  beforeStatement(compiled: CompiledStatement): void {
    if (this.#suspects.length > 0 && !new TokenReader(compiled.sql).take(...DEFINITIONS)) {
      const used = this.#namesUsedBy(compiled);
      this.#requireIntact(this.#suspects.filter(({ object }) => used.has(object.name)));
    }
    if (compiled.facts.altersTable) this.#noteChange(compiled.sql);
  }

  /**
   * Call this before the commit.
   * @throws SqliteError if a name has become a string
   */
  finish(): void {
    if (this.#suspects.length > 0) this.#requireIntact(this.#suspects);
  }

  /** Tries an ALTER TABLE with double-quoted strings turned off, and undoes it. */
  #noteChange(sql: string): void {
    const column = removedColumn(sql);
    if (column === undefined) return;
    const name = foldCase(quoteName(column));
    const mentions = new Set(
      this.#objects().filter((object) => foldCase(object.sql).includes(name)).map(keyOf),
    );
    if (mentions.size === 0) return;
    let objects: SchemaObject[] = [];
    const error = this.#trial(() => {
      objects = this.#objects().filter((object) => mentions.has(keyOf(object)));
      this.#session.withoutQuotedTexts(() => this.#run(sql));
    });
    const [, change] = BECOMES_STRING.exec(error?.message ?? "") ?? [];
    // The real statement reports any other mistake in the SQL or the schema.
    if (change === undefined) return;
    for (const object of objects) {
      this.#suspects.push({ object, column, change, stringCount: countStrings(object.sql, column) });
    }
  }

  #requireIntact(suspects: readonly Suspect[]): void {
    if (suspects.length === 0) return;
    let objects: SchemaObject[] | undefined;
    this.#trial(() => objects = this.#objects());
    // If the trial fails because the schema has another error, any mention of the name counts.
    const quotes = objects === undefined ? `'"` : "'";
    const current = objects ?? this.#objects();
    const broken = suspects.find(({ object, column, stringCount }) =>
      current.some((each) =>
        keyOf(each) === keyOf(object) && countStrings(each.sql, column, quotes) > stringCount
      )
    );
    if (broken === undefined) return;
    const { object: { type, name }, column, change } = broken;
    throw new SqliteError(
      ResultCode.error,
      `error in ${type} ${name} after ${change}: no such column: ${
        quoteName(column)
      }; change or drop that ${type} ` +
        "first, or in the same transaction before it is used",
      undefined,
    );
  }

  /** Returns the statement's words, and the names of all views and triggers that it may run. */
  #namesUsedBy({ sql, facts }: CompiledStatement): Set<string> {
    const wordsOf = (text: string): string[] =>
      Array.from(tokensOf(text), (token) => foldCase(unquote(token.text)));
    const objects = this.#objects();
    const changed = new Set(facts.hasInner ? facts.writes.map(({ table }) => foldCase(table)) : []);
    const triggers = objects.filter(({ type, table }) => type === "trigger" && changed.has(table));
    const used = new Set([...wordsOf(sql), ...triggers.map(({ name }) => name)]);
    // The loop also visits the names that it adds.
    for (const name of used) {
      for (const object of objects) {
        if (object.name === name) wordsOf(object.sql).forEach((word) => used.add(word));
      }
    }
    return used;
  }

  /**
   * Puts the schema's strings in single quotes, calls `work`, and undoes both. Must be called inside a transaction.
   * @returns the error in the SQL or the schema, if there was one
   */
  #trial(work: () => void): SqliteError | undefined {
    const session = this.#session;
    const { connection } = session;
    session.internal(`SAVEPOINT ${SAVEPOINT}`);
    try {
      finishing(() => {
        // Any rename of a column makes SQLite change the quotes.
        this.#run(`CREATE TABLE ${SCRATCH_TABLE} (a)`);
        this.#run(`ALTER TABLE ${SCRATCH_TABLE} RENAME COLUMN a TO b`);
        work();
      }, () => {
        if (connection.failure !== undefined || connection.isAutocommit()) return;
        session.internal(`ROLLBACK TO ${SAVEPOINT}`);
        session.internal(`RELEASE ${SAVEPOINT}`);
      });
      return undefined;
    } catch (error) {
      if (error instanceof SqliteError && error.primaryCode === ResultCode.error) return error;
      throw error;
    }
  }

  #run(sql: string): void {
    this.#session.examine(sql, [], () => undefined);
  }

  #objects(): SchemaObject[] {
    return this.#session.examine(this.#session.policy.usesTemporary ? ALL_OBJECTS : OBJECTS, [], (row) => {
      const text = (at: number): string => new TextDecoder().decode(row.columnText(at));
      return { type: text(0), name: foldCase(text(1)), table: foldCase(text(2)), sql: text(3) };
    });
  }
}

const keyOf = ({ type, name }: SchemaObject): string => `${type} ${name}`;

function countStrings(sql: string, value: string, quotes = "'"): number {
  return [...tokensOf(sql)]
    .filter(({ text }) => quotes.includes(text[0]!) && foldCase(unquote(text)) === foldCase(value)).length;
}

/** Returns the column's name in a DROP COLUMN or RENAME COLUMN statement. */
function removedColumn(sql: string): string | undefined {
  const reader = new TokenReader(sql);
  const { name } = (reader.take("alter table") && reader.takeQualifiedName()) ?? {};
  if (name === undefined || reader.take("rename to", "drop constraint") || !reader.take("drop", "rename")) {
    return undefined;
  }
  reader.take("column");
  return reader.takeName();
}
