/** Which statements of a script go to the cluster, and in which batches. Pure. */
import type { BatchOptions, SqlStatement } from "../../client/mod.ts";
import type { StatementText } from "../../common/sql_text.ts";
import { requestBytesOf } from "../scripts/divide_statement.ts";

/** What one request carries. A body may have 16 MiB; half of it leaves room for the escapes of JSON. */
const BATCH_BYTES_MAX = 4 * 1024 * 1024;

/** One statement of a script, or a part of it. */
export interface ScriptPart {
  readonly statement: SqlStatement;
  readonly line: number;
  /** Nothing of the script's statement is missing behind it. */
  readonly isLast: boolean;
  readonly foreignKeys: "on" | "off";
}

export interface ScriptBatch {
  readonly parts: readonly ScriptPart[];
  /** With a PRAGMA before the parts, where foreign keys are on. */
  readonly statements: readonly SqlStatement[];
  readonly options: BatchOptions;
}

/** Each batch is one transaction: rows may come before the rows they refer to, as in dumps. */
const DEFER_FOREIGN_KEYS: SqlStatement = { sql: "PRAGMA defer_foreign_keys = ON" };

const DROPPED: ReadonlySet<string> = new Set(["BEGIN", "COMMIT", "END", "SAVEPOINT", "RELEASE"]);

/** Whether a statement is sent. Throws Error for what cannot be loaded at all. */
export function isSent(statement: StatementText): boolean {
  if (statement.keyword === "ROLLBACK") {
    throw new Error("ROLLBACK cannot be loaded: the script is sent in batches, and those before it stay");
  }
  rejectOtherFiles(statement);
  return !DROPPED.has(statement.keyword);
}

/** A script may not reach other files of the machine it is loaded on. */
export function rejectOtherFiles({ keyword, text }: StatementText): void {
  if (keyword === "ATTACH" || keyword === "DETACH" || /^VACUUM\b.*\bINTO\b/is.test(text)) {
    throw new Error(`${keyword} cannot be loaded: a script works on one database`);
  }
}

export class ScriptBatches {
  readonly #statementsMax: number;
  #parts: ScriptPart[] = [];
  #bytes = 0;
  /** Further parts of the last statement follow. */
  #isDivided = false;
  /** The last part ends a statement that others have begun: the next statement must not undo it when it fails. */
  #endsDivided = false;

  constructor(statementsMax: number) {
    this.#statementsMax = statementsMax;
  }

  /** Adds a part and gives the batch before it when that is full, or treats foreign keys otherwise. */
  add(part: ScriptPart): ScriptBatch | undefined {
    const bytes = requestBytesOf(part.statement);
    const [first] = this.#parts;
    const isFull = first !== undefined &&
      (this.#parts.length >= this.#statementsMax || this.#bytes + bytes > BATCH_BYTES_MAX ||
        first.foreignKeys !== part.foreignKeys || this.#endsDivided);
    this.#endsDivided = part.isLast && this.#isDivided;
    this.#isDivided = !part.isLast;
    const full = isFull ? this.take() : undefined;
    this.#parts.push(part);
    this.#bytes += bytes;
    return full;
  }

  /** What has been added since the last batch; undefined when that is nothing. */
  take(): ScriptBatch | undefined {
    const parts = this.#parts;
    const [first] = parts;
    this.#parts = [];
    this.#bytes = 0;
    if (first === undefined) return undefined;
    const statements = parts.map(({ statement }) => statement);
    return first.foreignKeys === "off"
      ? { parts, statements, options: { foreignKeys: "unchecked" } }
      : { parts, statements: [DEFER_FOREIGN_KEYS, ...statements], options: {} };
  }
}
