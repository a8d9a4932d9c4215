/** Implements `shell --databases`. */
import type { QueryAllOptions, SqlRowArray } from "../../client/mod.ts";
import { EXACT_ROWS } from "../../client/scripts/script_requests.ts";
import { EXIT } from "../command.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { describeFailed, describePatterns } from "../options/pattern_report.ts";
import { describeError } from "../terminal/describe_error.ts";
import { ProgressBar } from "../terminal/progress_bar.ts";
import type { OutputMode } from "./output_modes.ts";
import { formatRows } from "./result_format.ts";
import type { ShellOptions } from "./shell.ts";

/** These modes align their columns, so they hold rows back. */
const ALIGNED: ReadonlySet<OutputMode> = new Set<OutputMode>(["table", "column", "box", "markdown"]);
/** The approximate size of the rows that are held back. A larger result is printed as several tables. */
const TABLE_BYTES_MAX = 8 * 1024 * 1024;
const CELL_BYTES = 64;

/** Prints the rows of all databases as one result. Failures and the summary go to standard error. */
export async function queryDatabases(
  { databases, command: [sql], mode, level, hasLevel }: ShellOptions,
  { client, output, signal }: ClientContext,
): Promise<number> {
  using bar = ProgressBar.ofDatabases(output, "querying");
  const printer = new JoinedResult(mode, output.columns, (text) => {
    if (output.isTerminal) bar.end();
    output.stdout(text);
  });
  const counts = { read: 0, failed: 0, left: 0 };
  const failures: string[] = [];
  const indexes = new Set<number>();
  const options: QueryAllOptions = {
    ...EXACT_ROWS,
    signal,
    level: hasLevel ? level : undefined,
    onPatterns: (report) => output.stderr(describePatterns(report, databases)),
    onProgress({ database, error }, left) {
      counts[error === undefined ? "read" : "failed"]++;
      counts.left = left;
      if (error !== undefined) {
        failures.push(database);
        bar.end();
        output.stderr(`${database}: ${describeError(error)}\n`);
      }
      bar.update(counts.read + counts.failed, counts.read + counts.failed + left);
    },
  };
  try {
    const results = client.queryAll<SqlRowArray>(databases, sql!, [], options);
    for await (const { database, columns, rows, index } of results) {
      if (columns.some((name) => name.toLowerCase() === "database")) {
        throw new Error(
          'Cannot print a column named "database" next to the database names; rename it with AS',
        );
      }
      printer.add(["database", ...columns], rows.map((row) => [database, ...row]));
      indexes.add(index);
    }
  } catch (error) {
    if (!(error instanceof AggregateError)) throw error;
  }
  bar.end();
  printer.end();
  const { read, failed, left } = counts;
  const at = indexes.size === 1 ? ` at index ${[...indexes][0]}` : "";
  const rest = failed === 0 || left === 0 ? "" : `, ${left} not tried`;
  output.stderr(`databases: ${read} read${at}, ${describeFailed(failures)}${rest}\n`);
  return failed === 0 ? EXIT.ok : EXIT.failure;
}

/** Prints one result that arrives in parts. */
class JoinedResult {
  readonly #mode: OutputMode;
  readonly #width: number | undefined;
  readonly #write: (text: string) => void;
  #names: readonly string[] = [];
  #rows: SqlRowArray[] = [];
  #bytes = 0;
  #hasPrinted = false;

  constructor(mode: OutputMode, width: number | undefined, write: (text: string) => void) {
    this.#mode = mode;
    this.#width = width;
    this.#write = write;
  }

  add(names: readonly string[], rows: readonly SqlRowArray[]): void {
    this.#names = names;
    for (const row of rows) {
      this.#rows.push(row);
      for (const value of row) {
        this.#bytes += CELL_BYTES +
          (typeof value === "string" || value instanceof Uint8Array ? value.length : 0);
      }
    }
    if (!ALIGNED.has(this.#mode) || this.#bytes > TABLE_BYTES_MAX) this.#flush();
  }

  end(): void {
    this.#flush();
    if (this.#mode === "json") this.#write(this.#hasPrinted ? "]\n" : "[]\n");
    else if (!this.#hasPrinted && this.#names.length > 0 && ALIGNED.has(this.#mode)) {
      this.#write(this.#format(true));
    }
  }

  #flush(): void {
    if (this.#rows.length === 0) return;
    const [mode, isFirst] = [this.#mode, !this.#hasPrinted];
    if (mode === "json") this.#write(`${isFirst ? "[" : ",\n"}${this.#format(true).slice(1, -"]\n".length)}`);
    else if (ALIGNED.has(mode) || mode === "line") this.#write(`${isFirst ? "" : "\n"}${this.#format(true)}`);
    else this.#write(this.#format(isFirst || mode === "insert"));
    this.#hasPrinted = true;
    this.#rows = [];
    this.#bytes = 0;
  }

  #format(headers: boolean): string {
    return formatRows(this.#names, this.#rows, { mode: this.#mode, headers, columns: this.#width });
  }
}
