/**
 * Adds checks to a migration that rebuilds a table. SQLite accepts a rebuild that renumbers the rows under a full-text
 * index, or that leaves foreign keys pointing at the old, renamed table. The checks are plain SQL, and run in the
 * migration's transaction.
 */
import {
  clearedIndexOf,
  type FullTextIndex,
  fullTextIndexOf,
  type IndexedRows,
  keyInTrigger,
  wordsOf,
} from "./full_text_indexes.ts";
import { quoteName } from "./quote_name.ts";
import { statementsOf } from "./statements.ts";
import { schemaStatementOf } from "./temporary_names.ts";

export const SELECT_DEFINITIONS = `SELECT sql FROM main.sqlite_schema
  WHERE type IN ('trigger', 'view') OR (type = 'table' AND rootpage = 0)`;

/** A statement that is not the migration's own. Pass its errors to `problemOf`. */
export interface RebuildCheck {
  readonly sql: string;
  /** The full-text index that the statement examines, if any. */
  readonly checked: string | undefined;
}

/** A temporary table that records an index's rows before their table is replaced. */
interface Snapshot {
  readonly name: string;
  readonly rows: IndexedRows;
  readonly take: RebuildCheck;
  /** The dropped or renamed table. */
  readonly replaced: string;
}

const PROBLEMS = 'temp."rebuild problems"';
const MARK = "a table rebuild would ";
/** A row is recognized by this many characters from each end of its indexed values, which keeps a snapshot small. */
const SAMPLE_CHARACTERS = 64;

const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`;
const plain = (sql: string): RebuildCheck => ({ sql, checked: undefined });

export function isCheck(statement: unknown): statement is RebuildCheck {
  return typeof statement === "object" && statement !== null && "checked" in statement;
}

/** Whether the statement drops or renames a table, so that the caller must read the definitions. */
export function mayRebuild(sql: string): boolean {
  const { verb, type, other } = schemaStatementOf(sql) ?? {};
  return type === "table" && (verb === "drop" || (verb === "alter" && other !== undefined));
}

/** Returns the reason to reject a migration whose check failed with this SQL error. */
export function problemOf({ checked }: RebuildCheck, message: string): string {
  if (message.includes(MARK)) return message.slice(message.indexOf(MARK));
  const reason = message.replace(/^(?:Statement \d+ of \d+: )?(?:Cannot [^:]*: )?/, "");
  return checked === undefined
    ? reason
    : `the full-text index ${checked} cannot read its table (${reason}); drop the index first, and create it again`;
}

/** Follows the statements of consecutive migrations. */
export class RebuildChecks {
  readonly #indexes = new Map<string, FullTextIndex>();
  /** The words of each view and trigger, by type and name. */
  readonly #definitions = new Map<string, { readonly table: string | undefined; readonly words: string[] }>();
  /** The original names of the renamed tables, by their current names. */
  readonly #renamed = new Map<string, string>();
  /** The entries of `#renamed` whose tables were dropped. */
  readonly #dropped = new Map<string, string>();
  /** The snapshots, by the names of their indexes. */
  readonly #snapshots = new Map<string, Snapshot>();
  /** The tables and views that were dropped or renamed, and whose names are still free. */
  readonly #missing = new Set<string>();
  #snapshotCount = 0;

  /**
   * @param definitions the result of `SELECT_DEFINITIONS`
   * @param applied the SQL of the earlier migrations, which may have renamed a table that is still to be dropped
   */
  constructor(definitions: readonly { readonly sql: string }[], applied: readonly string[] = []) {
    for (const script of applied.filter((text) => /rename/i.test(text))) {
      for (const { text } of statementsOf(script)) if (mayRebuild(text)) this.note(text);
    }
    this.#dropped.clear();
    this.#missing.clear();
    for (const { sql } of definitions) this.note(sql);
  }

  /**
   * Returns a migration's statements with the checks among them.
   * @param later returns the statements of the later migrations, which may repair a problem
   */
  withChecks<Statement extends string | { readonly sql: string }>(
    statements: readonly Statement[],
    later: () => readonly string[],
  ): (Statement | RebuildCheck)[] {
    const sqlOf = (each: Statement): string => typeof each === "string" ? each : each.sql;
    const all = statements.flatMap((each) => [...this.note(sqlOf(each)), each]);
    const { snapshots, checks } = this.end(later);
    if (!statements.some((each) => mayRebuild(sqlOf(each)))) return [...statements];
    return [...all.filter((each) => !isCheck(each) || snapshots.has(each)), ...checks];
  }

  /** Returns the statements to run before this one. */
  note(sql: string): RebuildCheck[] {
    const { verb, type, schema, name, other } = schemaStatementOf(sql) ?? {};
    if (name === undefined) this.#snapshots.delete(clearedIndexOf(sql) ?? "");
    if (name === undefined || schema === "temp" || type === "index") return [];
    if (verb === "create") {
      const index = fullTextIndexOf(sql);
      // CREATE VIRTUAL TABLE IF NOT EXISTS keeps an existing index.
      if (index !== undefined && !this.#indexes.has(name)) this.#indexes.set(name, index);
      if (type !== "table") {
        // The newest definition must come last.
        this.#definitions.delete(`${type} ${name}`);
        this.#definitions.set(`${type} ${name}`, { table: other?.name, words: wordsOf(sql) });
      }
      if (type !== "trigger") this.#noteNewName(name);
      return [];
    }
    // A trigger is often dropped just before its table, and still shows which rows an index has.
    if (type === "trigger" || (verb === "alter" && other === undefined)) return [];
    const snapshots = this.#snapshotsBefore(name);
    this.#move(name, other?.name);
    return snapshots;
  }

  /** Returns the final statements, which fail if there is a problem, and those from `note` that they need. */
  end(later: () => readonly string[]): { snapshots: ReadonlySet<RebuildCheck>; checks: RebuildCheck[] } {
    const rebuilt = this.#rebuilt();
    const dropped = [...this.#dropped];
    this.#snapshots.clear();
    this.#dropped.clear();
    const rest = rebuilt.length + dropped.length === 0 ? [] : later();
    const repaired = new Set(
      rest.map((sql) => clearedIndexOf(sql) ?? (mayRebuild(sql) && schemaStatementOf(sql)!.name)),
    );
    const needed = rebuilt.filter(([index]) => !repaired.has(index));
    const inserts = [
      ...needed.map(([index, snapshot]) => ({
        sql: `INSERT INTO ${PROBLEMS} ${this.#renumberedSql(index, snapshot)}`,
        checked: index,
      })),
      ...dropped.flatMap(([name, original]) => danglingSql(name, original, rest) ?? []).map(plain),
    ];
    const checks = inserts.length === 0 ? [] : [
      plain(`CREATE TABLE ${PROBLEMS} (message)`),
      plain(`CREATE TEMP TRIGGER "rebuild problem" BEFORE INSERT ON ${PROBLEMS}
        BEGIN SELECT RAISE(ABORT, new.message); END`),
      ...inserts,
      ...[PROBLEMS, ...needed.map(([, { name }]) => name)].map((name) => plain(`DROP TABLE ${name}`)),
    ];
    return { snapshots: new Set(needed.map(([, { take }]) => take)), checks };
  }

  /**
   * Call this between migrations that share a transaction. It returns a query for each index whose table was rebuilt.
   * If a query finds no row, call `forget`, so that the changes of later migrations do not count as faults.
   * @param definitions the current result of `SELECT_DEFINITIONS`
   */
  nextMigration(definitions: readonly { readonly sql: string }[]): RebuildCheck[] {
    this.#definitions.clear();
    for (const { sql } of definitions) this.note(sql);
    return this.#rebuilt().map(([index, snapshot]) => ({
      sql: this.#renumberedSql(index, snapshot),
      checked: index,
    }));
  }

  /** Excludes the index of this statement from the final checks, until its table is rebuilt again. */
  forget({ checked }: RebuildCheck): void {
    this.#snapshots.delete(checked ?? "");
  }

  #rebuilt(): [index: string, Snapshot][] {
    return [...this.#snapshots].filter(([, { rows, replaced }]) =>
      !this.#missing.has(replaced) && !this.#missing.has(rows.table)
    );
  }

  #noteNewName(name: string): void {
    this.#missing.delete(name);
    this.#dropped.delete(name);
  }

  /** Records a drop, or a rename if `to` is given. */
  #move(from: string, to: string | undefined): void {
    const original = this.#renamed.get(from);
    if (to !== undefined) this.#renamed.set(from, original ?? from);
    else if (original !== undefined) this.#dropped.set(from, original);
    for (const map of [this.#renamed, this.#indexes, this.#snapshots] as Map<string, unknown>[]) {
      if (to !== undefined && map.has(from)) map.set(to, map.get(from));
      map.delete(from);
    }
    this.#missing.add(from);
    if (to !== undefined) this.#noteNewName(to);
  }

  #snapshotsBefore(replaced: string): RebuildCheck[] {
    return [...this.#indexes].flatMap(([index, { content }]) => {
      const rows = content ?? this.#rowsFromTriggers(index, replaced);
      if (rows === undefined || this.#snapshots.has(index) || this.#missing.has(rows.table)) return [];
      const isRead = rows.table === replaced ||
        this.#definitions.get(`view ${rows.table}`)?.words.includes(replaced);
      if (!isRead) return [];
      const name = `temp."rebuild rows ${++this.#snapshotCount}"`;
      const sql = `CREATE TABLE ${name} AS SELECT *, ${this.#isIndexed(index)} AS is_indexed FROM (${
        rowsSql(rows)
      })`;
      const take = { sql, checked: index };
      this.#snapshots.set(index, { name, rows, take, replaced });
      return take;
    });
  }

  #rowsFromTriggers(index: string, table: string): IndexedRows | undefined {
    const triggers = [...this.#definitions.values()].filter((each) => each.table === table);
    const key = triggers.flatMap(({ words }) => keyInTrigger(words, index) ?? []).at(-1);
    return key === undefined ? undefined : { table, key, columns: [] };
  }

  #isIndexed(index: string): string {
    return this.#indexes.get(index)!.hasSizes
      ? `id IN (SELECT id FROM main.${quoteName(`${index}_docsize`)})`
      : "1";
  }

  /** Finds an indexed row that is gone, or whose text has moved to another rowid. Text that merely changed is no fault. */
  #renumberedSql(index: string, { name, rows }: Snapshot): string {
    const own = quoteName(index);
    const repair = rows.columns.length === 0
      ? "drops the index, and creates and fills it again"
      : `runs:\nINSERT INTO ${own} (${own}) VALUES ('rebuild');`;
    const message = `${MARK}leave the full-text index ${index} pointing at other rows of ${rows.table}. ` +
      `Copy every row with its ${rows.key}, or add a new migration that ${repair}`;
    // A rebuild may rename the key, which its new trigger then shows.
    const current = rows.columns.length === 0 ? this.#rowsFromTriggers(index, rows.table) : undefined;
    const [before, after] = [`SELECT id, sample FROM ${name}`, rowsSql(current ?? rows)];
    return `SELECT ${literal(message)} FROM (${before} WHERE is_indexed EXCEPT ${after})
      WHERE ${this.#isIndexed(index)} AND (id NOT IN (SELECT id FROM (${after}))
        OR (sample <> '' AND sample IN (SELECT sample FROM (${after} EXCEPT ${before})))) LIMIT 1`;
  }
}

function rowsSql({ table, key, columns }: IndexedRows): string {
  const samples = columns.map((column) => {
    const text = `CAST(ifnull(t.${quoteName(column)}, '') AS TEXT)`;
    return `length(${text}) || substr(${text}, 1, ${SAMPLE_CHARACTERS}) || substr(${text}, -${SAMPLE_CHARACTERS})`;
  });
  return `SELECT t.${quoteName(key)} AS id, concat('', ${samples.join(", ") || "''"}) AS sample FROM main.${
    quoteName(table)
  } AS t`;
}

/**
 * Finds a table that refers to a dropped one, which a new table has replaced under its original name.
 * @returns undefined if a later statement brings the dropped name back
 */
function danglingSql(dropped: string, original: string, later: readonly string[]): string | undefined {
  const changes = later.flatMap((sql) => {
    const statement = schemaStatementOf(sql);
    return statement?.type === "table" ? { ...statement, words: wordsOf(sql) } : [];
  });
  if (changes.some(({ verb, name, other }) => (verb === "create" ? name : other?.name) === dropped)) {
    return undefined;
  }
  const staysBroken = changes.some(({ words }) =>
    words.some((word, at) => word === dropped && words[at - 1] === "references")
  );
  const rebuilt = changes.filter(({ verb, other, words }) =>
    !staysBroken && verb !== "create" &&
    (other !== undefined || words.includes("drop") || words.includes("references"))
  );
  const exists = (name: string): string =>
    `EXISTS (SELECT 1 FROM main.sqlite_schema WHERE type = 'table' AND name = ${
      literal(name)
    } COLLATE NOCASE)`;
  const problem =
    ` referring to ${dropped}, because foreign keys follow a renamed table. Create the new table under ` +
    `another name, copy the rows, drop ${original}, and then rename the new table. Or add a new migration that rebuilds `;
  return `INSERT INTO ${PROBLEMS} SELECT ${literal(`${MARK}leave `)} || s.name || ${
    literal(problem)
  } || s.name
    FROM main.sqlite_schema AS s, pragma_foreign_key_list(s.name, 'main') AS k
    WHERE s.type = 'table' AND k."table" = ${literal(dropped)} COLLATE NOCASE
      AND s.name COLLATE NOCASE NOT IN (${rebuilt.map(({ name }) => literal(name)).join(", ")})
      AND ${exists(original)} AND NOT ${exists(dropped)} LIMIT 1`;
}
