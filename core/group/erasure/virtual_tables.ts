/** Removes the deleted values that full-text and R-Tree indexes keep in their shadow tables. */
import { NodeError } from "../../base/errors.ts";
import { parseFields } from "../../base/settings.ts";
import type { WriteResponse } from "../../service/sql.ts";
import { contentlessArgumentsOf, fullTextIndexOf } from "../../sql_text/full_text_indexes.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import { virtualTableOf } from "../../sql_text/virtual_table.ts";

/** Runs statements in one transaction. */
export type Run = (...texts: string[]) => Promise<WriteResponse>;

/** A user's table can refer to a shadow table, whose rows a rebuild deletes and inserts again. */
const NO_CASCADES = "PRAGMA foreign_keys = OFF";
/** One more than the cells of an R-Tree node. */
const CELLS_TO_SPLIT = 52;
/** The bytes 1 to 255 in hexadecimal, so that `instr` returns a byte's value. */
const BYTES_FROM_1 = Uint8Array.from({ length: 255 }, (_, at) => at + 1).toHex();

/** @param sql the table's definition */
export async function purgeVirtualTable(table: string, sql: string, run: Run): Promise<void> {
  switch (virtualTableOf(sql)?.module) {
    case "fts5":
      return await new Fts5Purge(table, sql, run).run();
    case "fts3":
    case "fts4":
      // A restored file can have such an index, although the engine may lack the module.
      return void await explained(
        run(commandFor(table, "optimize")),
        () =>
          `the full-text index ${table} may keep deleted words, and cannot be merged; ` +
          "convert it to FTS5 in a backup, and restore that with --replace",
      );
    case "rtree":
    case "rtree_i32":
    case "geopoly":
      return await rebuildRTree(table, run);
  }
}

/** A node keeps the bytes of deleted cells. Emptying the tree discards every node but the root, which a split zeroes. */
async function rebuildRTree(table: string, run: Run): Promise<void> {
  const tree = `main.${quoteName(table)}`;
  const rebuild = run(
    NO_CASCADES,
    `CREATE TABLE temp.cells AS SELECT * FROM ${tree}`,
    `DELETE FROM ${tree}`,
    `INSERT INTO ${tree} (rowid) VALUES ${Array(CELLS_TO_SPLIT).fill("(NULL)")}`,
    `DELETE FROM ${tree}`,
    `INSERT INTO ${tree} SELECT * FROM temp.cells`,
  );
  await explained(
    rebuild,
    (cause) =>
      `the R-Tree index ${table} may keep deleted coordinates, and cannot be rebuilt (${cause}); ` +
      "drop the index and create it again",
  );
}

/** Merges an FTS5 index, checks that it has no word of a deleted or changed row, and rebuilds it if necessary. */
class Fts5Purge {
  readonly #table: string;
  readonly #sql: string;
  readonly #run: Run;
  readonly #index: string;
  readonly #columns: string;
  readonly #hasSizes: boolean;
  readonly #content: "own" | "external" | "none";

  constructor(table: string, sql: string, run: Run) {
    this.#table = table;
    this.#sql = sql;
    this.#run = run;
    this.#index = `main.${quoteName(table)}`;
    const { content, hasSizes } = fullTextIndexOf(sql)!;
    this.#columns = content?.columns.map(quoteName).join(", ") ?? "";
    this.#hasSizes = hasSizes;
    this.#content = content ? "external" : virtualTableOf(sql)!.options.has("content") ? "none" : "own";
  }

  async run(): Promise<void> {
    const mayKeepWords = await this.#merge();
    const repair = `run ${commandFor(this.#table, "rebuild")}`;
    const recreate = "drop the index and create it again";
    const failure = (problem: string): string => `the full-text index ${this.#table} ${problem}`;
    const hasStaleWord = await explained(
      this.#hasStaleWord(),
      (cause) =>
        failure(`may keep deleted words, and cannot be compared with its rows (${cause}); ${recreate}`),
    );
    if (hasStaleWord) {
      const fix = this.#content === "external" ? repair : recreate;
      throw new Error(failure(`has words that its rows no longer have; ${fix}`));
    }
    if (!mayKeepWords) return;
    if (this.#content === "none") {
      throw new Error(failure(`may keep deleted words, and has no content to rebuild it from; ${recreate}`));
    }
    await explained(
      this.#content === "own" ? this.#run(NO_CASCADES, commandFor(this.#table, "rebuild")) : this.#refill(),
      () => failure(`may keep deleted words, and lacks some words of its rows; ${repair}`),
    );
  }

  /** Returns whether the merged index may still have words that no search finds. */
  #merge(): Promise<boolean> {
    // A deletion's record repeats the words, and only a merge into the highest level discards it. The structure record
    // ends in two zeros if that level is empty. Its second format is for indexes without such records.
    const mayHaveDeletions = `SELECT 1 FROM ${this.#shadow("data")}
      WHERE id = 10 AND substr(block, -2) = x'0000' AND substr(block, 5, 4) <> x'ff000001'
        AND EXISTS (SELECT 1 FROM ${this.#shadow("idx")})`;
    // A page's key is the beginning of its first word. Before SQLite 3.55, `secure-delete` (version 5) kept it.
    const hasDeletedKey = `SELECT 1
      FROM (SELECT CAST(substr(term, 2) AS TEXT) AS start FROM ${this.#shadow("idx")} WHERE length(term) > 1)
      WHERE (SELECT v FROM ${this.#shadow("config")} WHERE k = 'version') > 4
        AND NOT EXISTS (SELECT 1 FROM temp.words WHERE term >= start AND term < start || x'ff')`;
    return this.#findsRow(
      commandFor(this.#table, "optimize"),
      this.#createWords("row"),
      `${mayHaveDeletions} UNION ALL ${hasDeletedKey}`,
    );
  }

  /** Whether a search finds a row by a word that the row does not have. */
  async #hasStaleWord(): Promise<boolean> {
    if (this.#content === "own") return false;
    const words = this.#createWords("instance");
    if (this.#content === "none") return await this.#findsRow(words, this.#selectSurplus());
    if (!await this.#findsRow(words, "SELECT 1 FROM temp.words") || await this.#equalsContent()) return false;
    return await this.#findsRow(
      ...this.#createExpected(),
      "SELECT term, doc FROM temp.words EXCEPT SELECT term, doc FROM temp.expected_words",
    );
  }

  /**
   * Returns a query that selects a row if the index has more rows or words than FTS5 has counted. A `delete` command
   * with the wrong values lowers the counts, but leaves the words.
   */
  #selectSurplus(): string {
    if (!this.#hasSizes) {
      // This record has the number of rows, and then each column's number of words.
      const counted = `SELECT total(${sumOfVarints("block")}) FROM ${this.#shadow("data")} WHERE id = 1`;
      return `SELECT 1 WHERE (SELECT count(DISTINCT doc) + count(*) FROM temp.words) > (${counted})`;
    }
    const sizes = this.#shadow("docsize");
    return `SELECT 1 FROM temp.words WHERE doc NOT IN (SELECT id FROM ${sizes}) UNION ALL
      SELECT 1 WHERE (SELECT count(*) FROM temp.words) > (SELECT total(${sumOfVarints("sz")}) FROM ${sizes})`;
  }

  /** This check is quicker than a second index, but it also fails if the index omits rows. */
  async #equalsContent(): Promise<boolean> {
    try {
      await this.#run(
        `INSERT INTO ${this.#index} (${quoteName(this.#table)}, rank) VALUES ('integrity-check', 1)`,
      );
      return true;
    } catch (error) {
      if (isSqlError(error)) return false;
      throw error;
    }
  }

  /** Indexes the same rows again, unlike `rebuild`. It fails if a search would then find other rows. */
  #refill(): Promise<WriteResponse> {
    return this.#run(
      NO_CASCADES,
      ...this.#createExpected(),
      "CREATE TABLE temp.differences (count CHECK (count = 0))",
      `INSERT INTO temp.differences
        SELECT count(*) FROM (SELECT * FROM temp.expected_words EXCEPT SELECT * FROM temp.words)`,
      commandFor(this.#table, "delete-all"),
      this.#insertIndexedRows(this.#index),
    );
  }

  /** Returns the statements that index the present text of the indexed rows in a temporary table. */
  #createExpected(): string[] {
    const withoutWords = this.#hasSizes ? `UNION SELECT id FROM ${this.#shadow("docsize")}` : "";
    return [
      this.#createWords("instance"),
      `CREATE TABLE temp.indexed_rows AS SELECT DISTINCT doc FROM temp.words ${withoutWords}`,
      // FTS5 rejects a table that has a column's name.
      `CREATE VIRTUAL TABLE temp.erasure_expected USING fts5(${contentlessArgumentsOf(this.#sql)})`,
      "CREATE VIRTUAL TABLE temp.expected_words USING fts5vocab(temp, erasure_expected, instance)",
      this.#insertIndexedRows("temp.erasure_expected"),
    ];
  }

  /** A scan of the index reads its content table. The plus sign keeps SQLite from looking up each rowid instead. */
  #insertIndexedRows(into: string): string {
    const columns = `rowid, ${this.#columns}`;
    return `INSERT INTO ${into} (${columns}) SELECT ${columns} FROM ${this.#index} WHERE +rowid IN temp.indexed_rows`;
  }

  #createWords(kind: "row" | "instance"): string {
    return `CREATE VIRTUAL TABLE temp.words USING fts5vocab(main, ${quoteName(this.#table)}, ${kind})`;
  }

  #shadow(suffix: string): string {
    return `main.${quoteName(`${this.#table}_${suffix}`)}`;
  }

  /** Runs the statements, and returns whether the last one selects a row. */
  async #findsRow(...texts: string[]): Promise<boolean> {
    const { fields } = await this.#run(...texts.slice(0, -1), `SELECT 1 FROM (${texts.at(-1)}) LIMIT 1`);
    return parseFields<{ results: { rows: unknown[] }[] }>(fields.bytes).results.at(-1)!.rows.length > 0;
  }
}

/** Returns an expression that adds up a blob's varints. Each byte has 7 bits of a number, whose last byte is below 128. */
function sumOfVarints(blob: string): string {
  const byte = `instr(x'${BYTES_FROM_1}', substr(${blob}, at, 1))`;
  return `(WITH RECURSIVE decoded (at, high, sum) AS (
      SELECT 1, 0, 0 UNION ALL
      SELECT at + 1, iif(${byte} < 128, 0, (high + ${byte} - 128) * 128), iif(${byte} < 128, sum + high + ${byte}, sum)
      FROM decoded WHERE at <= length(${blob})
    ) SELECT max(sum) FROM decoded)`;
}

function commandFor(table: string, command: string): string {
  return `INSERT INTO main.${quoteName(table)} (${quoteName(table)}) VALUES ('${command}')`;
}

/** Replaces an error from SQLite with one that names the index and its repair. */
async function explained<Result>(
  work: Promise<Result>,
  describe: (cause: string) => string,
): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    throw isSqlError(error) ? new Error(describe(error.message), { cause: error }) : error;
  }
}

function isSqlError(error: unknown): error is NodeError {
  return error instanceof NodeError && (error.code === "sql_error" || error.code === "constraint_failed");
}
