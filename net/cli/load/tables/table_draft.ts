/**
 * Writes a file's rows to a local SQLite file during the inspection, which saves a second pass.
 *
 * The column types come from the first rows, and the draft is kept only if the whole file leads to the same types.
 * A draft never affects the inspection and reports no errors. After any failure it is discarded, and the second
 * pass either succeeds or fails with its own message.
 */
import type { RowObserver } from "../../../tabular/inspect_file.ts";
import { importedRows, type RowChunk } from "../../../tabular/read_rows.ts";
import {
  type BoundValue,
  columnDefinition,
  columnValue,
  RowEncoder,
  unpackRows,
} from "../../../tabular/row_encoder.ts";
import { newStagingName } from "../../../tabular/staging_tables.ts";
import type { Inspection } from "../../../tabular/tabular_types.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import { FileWriter } from "../../engine/file_writer.ts";

/**
 * The first rows wait in memory until this much text has been read. The types are then chosen, and checked again
 * at the same interval, so that a wrong guess is abandoned early.
 */
const SAMPLE_CHARACTERS = 1024 * 1024;

export class TableDraft implements RowObserver, Disposable {
  readonly #table: string;
  readonly #sampleCharacters: number;
  /** Undefined while the draft accepts no rows. */
  #inspectSoFar: (() => Inspection) | undefined;
  #waiting: RowChunk[] = [];
  #nextCheck = 0;
  #file: DraftFile | undefined;

  constructor(table: string, sampleCharacters: number = SAMPLE_CHARACTERS) {
    this.#table = table;
    this.#sampleCharacters = sampleCharacters;
  }

  /** After the inspection, the path of the database file with all rows. Undefined if the draft was discarded. */
  get path(): string | undefined {
    return this.#file?.path;
  }

  start(inspectSoFar: () => Inspection): void {
    this.#discard();
    this.#inspectSoFar = inspectSoFar;
    this.#nextCheck = this.#sampleCharacters;
  }

  add(chunk: RowChunk): void {
    if (this.#inspectSoFar === undefined) return;
    this.#waiting.push(chunk);
    try {
      if (chunk.characters >= this.#nextCheck) {
        this.#nextCheck = chunk.characters + this.#sampleCharacters;
        this.#fileFor(this.#inspectSoFar());
      }
      this.#file?.insert(this.#waiting.splice(0));
    } catch {
      this.#discard();
    }
  }

  end(inspection: Inspection): void {
    if (this.#inspectSoFar === undefined) return;
    try {
      const file = this.#fileFor(inspection);
      file.insert(this.#waiting.splice(0));
      file.finish();
    } catch {
      this.#discard();
    }
  }

  /** Creates the file on the first call. Throws if the draft cannot store rows as `inspection` requires. */
  #fileFor(inspection: Inspection): DraftFile {
    if (inspection.questions.length > 0) throw new Error("the file is ambiguous");
    this.#file ??= new DraftFile(this.#table, inspection);
    if (this.#file.plan !== planOf(inspection)) throw new Error("the columns changed");
    return this.#file;
  }

  #discard(): void {
    this.#file?.[Symbol.dispose]();
    this.#file = undefined;
    this.#inspectSoFar = undefined;
    this.#waiting = [];
  }

  [Symbol.dispose](): void {
    this.#discard();
  }
}

/** Returns everything that decides how cells are stored and that later rows can change, in a comparable form. */
const planOf = ({ columns }: Inspection): string =>
  JSON.stringify(columns.map((column) => ({ ...column, why: "", examples: [] })));

/** A database with one table, in a temporary directory. */
class DraftFile implements Disposable {
  readonly path: string;
  readonly plan: string;
  readonly #inspection: Inspection;
  readonly #encoder: RowEncoder;
  readonly #table: string;
  readonly #db: FileWriter;
  readonly #resources: DisposableStack;
  readonly #connection = new DisposableStack();

  constructor(table: string, inspection: Inspection) {
    this.plan = planOf(inspection);
    this.#inspection = inspection;
    this.#encoder = new RowEncoder(inspection.columns, inspection);
    this.#table = quoteName(table);
    using resources = new DisposableStack();
    const directory = Deno.makeTempDirSync({ prefix: "walraft-load-" });
    resources.defer(() => Deno.removeSync(directory, { recursive: true }));
    this.path = `${directory}/draft.db`;
    resources.use(this.#connection);
    this.#db = this.#connection.use(new FileWriter(this.path));
    // Rename the table as an import does, so that the same table names are rejected.
    const staging = quoteName(newStagingName(table));
    const definitions = inspection.columns.map(({ name, type }) => columnDefinition(name, type));
    this.#db.run({ sql: `CREATE TABLE ${staging} (${definitions.join(", ")})` });
    this.#db.run({ sql: `ALTER TABLE ${staging} RENAME TO ${this.#table}` });
    this.#resources = resources.move();
  }

  insert(chunks: readonly RowChunk[]): void {
    const { columns } = this.#inspection;
    const { canBind } = this.#encoder;
    for (const chunk of chunks) {
      const { cells, lines } = importedRows(chunk, this.#inspection);
      const values: BoundValue[] = [];
      cells.forEach((row, i) => {
        if (canBind) this.#encoder.bind(row, lines[i] as number, values);
        else values.push(this.#encoder.encode(row, lines[i] as number));
      });
      if (canBind) this.#db.insert(this.#table, columns.length, values);
      else this.#db.run({ sql: unpackRows(this.#table, columns.map(columnValue)), params: [`[${values}]`] });
    }
  }

  /** Commits the rows and closes the file. */
  finish(): void {
    this.#db.finish();
    this.#connection.dispose();
  }

  [Symbol.dispose](): void {
    this.#resources.dispose();
  }
}
