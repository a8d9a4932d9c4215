/** Tells the writer which tables a script or connection filled in its earlier transactions. */
import { copiedBy, droppedTableOf } from "./copied_tables.ts";
import type {
  ScriptEvidence,
  SqlWithOptions,
  StatementOptions,
} from "../../../sql_text/statement_options.ts";
import { schemaStatementOf } from "../../../sql_text/temporary_names.ts";
import { TokenReader } from "../../../sql_text/token_reader.ts";

interface Filled {
  readonly sources: Set<string>;
  /** The tables that were a source of every statement that inserted rows. Undefined before the first one. */
  common?: readonly string[];
}

/** These limits bound a connection's memory and the size of the evidence. The oldest table is forgotten first. */
const TABLES_MAX = 128;
const NAME_LENGTH_MAX = 256;
const INSERTS = /^(?:INSERT|REPLACE|WITH)$/;

/** Combines the reports of a script and its connection. */
export function evidenceOf({ evidence = [] }: StatementOptions): ScriptEvidence {
  return {
    filled: evidence.flatMap(({ filled }) => filled),
    copies: evidence.flatMap(({ copies }) => copies),
    hasFilledAll: evidence.some(({ hasFilledAll }) => hasFilledAll === true),
  };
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

  /** Adds the option `evidence` if the statement drops a table. */
  mark({ sql, options }: SqlWithOptions, keyword: string): SqlWithOptions {
    const dropped = keyword === "DROP" ? droppedTableOf(sql) : undefined;
    if (dropped === undefined) return { sql, options };
    const others = [...this.#tables].filter(([name]) => name !== dropped);
    if (others.length === 0) return { sql, options };
    const namesWith = (test: (filled: Filled) => boolean): string[] =>
      others.filter(([, filled]) => test(filled)).map(([name]) => name);
    const own = {
      filled: namesWith(({ common }) => common?.includes(dropped) !== true),
      copies: namesWith(({ sources }) => sources.has(dropped)),
    };
    return { sql, options: { ...options, evidence: [own, ...options?.evidence ?? []] } };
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
