import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { PageSource } from "../page_source.ts";
import { type ComparedTable, compareTable, type TableSide, type TableTask } from "./compare_table.ts";
import { ComparedDatabase, type ComparisonOptions, type Definition, folded } from "./compared_database.ts";
import type { DiffResult, DiffTask, RowPlace } from "./diff_types.ts";
import { RowCopies } from "./row_copies.ts";

/** The two definitions of one schema object. Either side may be missing. */
interface Pair {
  readonly before: Definition | undefined;
  readonly after: Definition | undefined;
}

const FIRST_ROW: RowPlace = { passed: 0 };

const latest = ({ before, after }: Pair): Definition => (after ?? before)!;

/**
 * Computes the changes that turn the database `from` into `to`.
 *
 * @param options `rowBytesMax` is the approximate maximum total size of the listed rows
 * @throws NodeError any query error, or `not_found` if the requested table exists on neither side
 */
export async function compareDatabases(
  sources: readonly [from: PageSource, to: PageSource],
  task: DiffTask,
  { rowBytesMax = LIMITS.diffRowBytesMax, ...options }: ComparisonOptions & { readonly rowBytesMax?: number },
): Promise<DiffResult> {
  const from = await ComparedDatabase.open(sources[0], options);
  let to: ComparedDatabase | undefined;
  try {
    to = await ComparedDatabase.open(sources[1], options);
    return new Comparison(from, to, new RowCopies(rowBytesMax)).run(task);
  } finally {
    from.close();
    to?.close();
  }
}

class Comparison {
  readonly #from: ComparedDatabase;
  readonly #to: ComparedDatabase;
  readonly #copies: RowCopies;

  constructor(from: ComparedDatabase, to: ComparedDatabase, copies: RowCopies) {
    this.#from = from;
    this.#to = to;
    this.#copies = copies;
  }

  run(task: DiffTask): DiffResult {
    if (task.kind === "count") return this.#count(task.table, task.rowsMax);
    const { start } = task;
    const [pair] = this.#tables(this.#pairs(start.table), start.table);
    const { diff: { table, rows }, unlisted } = this.#compare(pair!, {
      start,
      rowsMax: Infinity,
      countsAll: false,
    });
    return { answer: { table, rows }, unlisted: unlisted === undefined ? [] : [unlisted] };
  }

  #count(only: string | undefined, rowsMax: number): DiffResult {
    const pairs = this.#pairs(only);
    const schema = pairs.filter(({ before, after }) => before?.sql !== after?.sql).map((pair) => {
      const { type, name } = latest(pair);
      return { type, name, before: pair.before?.sql ?? null, after: pair.after?.sql ?? null };
    });
    const compared = this.#tables(pairs, only).map((pair) =>
      this.#compare(pair, {
        start: { table: latest(pair).name, from: FIRST_ROW, to: FIRST_ROW },
        rowsMax,
        countsAll: true,
      })
    );
    const tables = compared.map(({ diff }) => diff)
      .filter(({ added, changed, removed }) => added + changed + removed > 0);
    return { answer: { schema, tables }, unlisted: compared.flatMap(({ unlisted }) => unlisted ?? []) };
  }

  /**
   * Returns all user-created objects, or the objects of one table. They are sorted by table name, with each
   * table before its indexes and triggers.
   */
  #pairs(only: string | undefined): Pair[] {
    const byName = (database: ComparedDatabase): Map<string, Definition> =>
      new Map(
        database.definitions()
          .filter(({ table, isInternal }) =>
            only === undefined ? !isInternal : folded(table) === folded(only)
          )
          .map((each) => [`${each.type} ${folded(each.name)}`, each]),
      );
    const [before, after] = [byName(this.#from), byName(this.#to)];
    const place = (pair: Pair): string => {
      const { type, name, table } = latest(pair);
      return `${folded(table)}\0${type === "index" || type === "trigger" ? type : ""}\0${folded(name)}`;
    };
    return [...new Set([...before.keys(), ...after.keys()])]
      .map((name) => ({ before: before.get(name), after: after.get(name) }))
      .sort((a, b) => place(a) < place(b) ? -1 : 1);
  }

  /** Selects the tables whose rows are compared. */
  #tables(pairs: readonly Pair[], only: string | undefined): Pair[] {
    if (only === undefined) {
      return pairs.filter(({ before, after }) => before?.storesRows || after?.storesRows);
    }
    const tables = pairs.filter((pair) => latest(pair).type === "table");
    if (tables.length > 0) return tables;
    throw new NodeError("not_found", `Cannot compare table ${only}: neither side has a table with that name`);
  }

  #compare({ before, after }: Pair, task: Omit<TableTask, "copies">): ComparedTable {
    const side = (database: ComparedDatabase, table: Definition | undefined): TableSide => ({
      database,
      shape: table && database.shape(table.name),
    });
    try {
      return compareTable(side(this.#from, before), side(this.#to, after), { ...task, copies: this.#copies });
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      const { sql_offset: _offset, ...details } = error.details;
      const reason = error.message.replace(/^Cannot run the statement: /, "");
      throw new NodeError(error.code, `Cannot compare table ${task.start.table}: ${reason}`, details);
    }
  }
}
