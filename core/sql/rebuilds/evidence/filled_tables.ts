/**
 * Tells the writer which tables a script or connection filled in its earlier transactions. The evidence travels as a
 * comment in DROP TABLE, so earlier releases ignore it.
 */
import { copiedBy, droppedTableOf } from "./copied_tables.ts";
import { startOfStatement } from "../../../sql_text/sql_tokens.ts";
import { schemaStatementOf } from "../../../sql_text/temporary_names.ts";
import { TokenReader } from "../../../sql_text/token_reader.ts";

/** All names are in lowercase. A table is in both lists if it received rows of both kinds. */
export interface ScriptEvidence {
  /** The tables that were created, or that received rows from anywhere but the dropped table. */
  readonly filled: readonly string[];
  /** The tables whose INSERT or CREATE statement took rows from the dropped table. */
  readonly copies: readonly string[];
  /** Set if the earlier statements are unknown, so that they may have filled any table. */
  readonly hasFilledAll?: boolean;
}

interface Filled {
  readonly sources: Set<string>;
  /** The tables that were a source of every statement that inserted rows. Undefined before the first one. */
  common?: readonly string[];
}

/** These limits bound a connection's memory and the length of the comment. The oldest table is forgotten first. */
const TABLES_MAX = 128;
const NAME_LENGTH_MAX = 256;
const MARK = /^(?:\/\*(?:rebuild|filled [^*]*)\*\/)+/;
const NO_EVIDENCE: ScriptEvidence = { filled: [], copies: [] };
const INSERTS = /^(?:INSERT|REPLACE|WITH)$/;

export function withEvidence(dropSql: string, evidence: ScriptEvidence): string {
  const start = startOfStatement(dropSql) + "DROP".length;
  const at = start + (dropSql.startsWith("/*rebuild*/", start) ? "/*rebuild*/".length : 0);
  const text = encodeURIComponent(JSON.stringify(evidence)).replaceAll("*", "%2A");
  return `${dropSql.slice(0, at)}/*filled ${text}*/${dropSql.slice(at)}`;
}

/** A script and its session may each add a comment. One that cannot be read is a user's, and is ignored. */
export function evidenceOf(dropSql: string): ScriptEvidence {
  const marks = MARK.exec(dropSql.slice(startOfStatement(dropSql) + "DROP".length))?.[0] ?? "";
  const all = Array.from(marks.matchAll(/filled ([^*]*)/g), ([, text = ""]) => parseEvidence(text));
  if (all.length === 0) return NO_EVIDENCE;
  return {
    filled: all.flatMap(({ filled }) => filled),
    copies: all.flatMap(({ copies }) => copies),
    hasFilledAll: all.some(({ hasFilledAll }) => hasFilledAll === true),
  };
}

export function hasEvidence(dropSql: string): boolean {
  return evidenceOf(dropSql) !== NO_EVIDENCE;
}

function parseEvidence(text: string): ScriptEvidence {
  try {
    const evidence = JSON.parse(decodeURIComponent(text));
    return Array.isArray(evidence.filled) && Array.isArray(evidence.copies) ? evidence : NO_EVIDENCE;
  } catch {
    return NO_EVIDENCE;
  }
}

/** Follows the statements of a script or connection. It ignores rollbacks, because the writer checks the rows. */
export class FilledTables {
  readonly #tables = new Map<string, Filled>();
  /** A prepared INSERT repeats its text, and a repetition adds nothing. */
  #latestSql = "";

  /** The tables that have been copied and still exist. */
  get copiedTables(): string[] {
    return [...new Set([...this.#tables.values()].flatMap(({ sources }) => [...sources]))];
  }

  /** Records a statement that succeeded. */
  note(sql: string, keyword: string): void {
    if (INSERTS.test(keyword)) {
      if (sql === this.#latestSql) return;
      this.#latestSql = sql.length <= NAME_LENGTH_MAX ? sql : "";
      const sources = copiedBy(sql, keyword);
      return this.#fill(insertedTableOf(sql), sources, true);
    }
    if (keyword !== "CREATE" && keyword !== "DROP" && keyword !== "ALTER") return;
    const { type, name = "", other } = schemaStatementOf(sql) ?? {};
    if (type !== "table" || (keyword === "ALTER" && other === undefined)) return;
    this.#latestSql = "";
    if (keyword === "CREATE") return this.#fill(name, copiedBy(sql, keyword), false);
    const filled = this.#tables.get(name);
    this.#tables.delete(name);
    if (filled !== undefined && other !== undefined) this.#tables.set(other.name, filled);
    for (const { sources } of this.#tables.values()) {
      if (sources.delete(name) && other !== undefined) sources.add(other.name);
    }
  }

  /** Returns the SQL to send: with the evidence if it drops a table, and otherwise unchanged. */
  mark(sql: string, keyword: string): string {
    const dropped = keyword === "DROP" ? droppedTableOf(sql) : undefined;
    if (dropped === undefined) return sql;
    const others = [...this.#tables].filter(([name]) => name !== dropped);
    if (others.length === 0) return sql;
    const namesWith = (test: (filled: Filled) => boolean): string[] =>
      others.filter(([, filled]) => test(filled)).map(([name]) => name);
    return withEvidence(sql, {
      filled: namesWith(({ common }) => common?.includes(dropped) !== true),
      copies: namesWith(({ sources }) => sources.has(dropped)),
    });
  }

  #fill(name: string | undefined, direct: readonly string[], isInsert: boolean): void {
    if (name === undefined || name.length > NAME_LENGTH_MAX) return;
    const known = this.#tables.get(name);
    const filled: Filled = known ?? { sources: new Set() };
    // A substring would keep the whole request in memory.
    const sources = direct.filter(({ length }) => length <= NAME_LENGTH_MAX).slice(0, TABLES_MAX)
      .map((source) => structuredClone(source));
    for (const source of sources.flatMap((each) => [each, ...this.#tables.get(each)?.sources ?? []])) {
      if (filled.sources.size < TABLES_MAX) filled.sources.add(source);
    }
    if (isInsert || sources.length > 0) {
      const pure = sources.flatMap((each) => [each, ...this.#tables.get(each)?.common ?? []]).slice(
        0,
        TABLES_MAX,
      );
      filled.common = filled.common?.filter((table) => pure.includes(table)) ?? pure;
    }
    if (known !== undefined) return;
    this.#tables.set(structuredClone(name), filled);
    if (this.#tables.size > TABLES_MAX) this.#tables.delete(this.#tables.keys().next().value!);
  }
}

function insertedTableOf(sql: string): string | undefined {
  const reader = new TokenReader(sql);
  while (reader.peek() !== undefined && reader.take("into") === undefined) reader.next();
  return reader.takeQualifiedName()?.name;
}
