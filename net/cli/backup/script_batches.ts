/** Decides which statements of a script are sent to the cluster, and groups them into batches. */
import type { BatchOptions, SqlStatement } from "../../client/mod.ts";
import type { StatementText } from "../../../core/sql_text/statements.ts";
import { TemporaryNames } from "../../../core/sql_text/temporary_names.ts";
import { requestBytesOf } from "../scripts/divide_statement.ts";

/** The maximum size of one batch. It leaves space for JSON escapes within the 16 MiB request limit. */
const BATCH_BYTES_MAX = 4 * 1024 * 1024;
/** The maximum size of a batch that cannot end yet because it has temporary objects. */
const UNDIVIDED_BYTES_MAX = 12 * 1024 * 1024;

/** One statement of a script, or a part of it. */
interface ScriptPart {
  readonly statement: SqlStatement;
  readonly line: number;
  /** Whether this is the last part of its statement. */
  readonly isLast: boolean;
  readonly foreignKeys: "on" | "off";
}

export interface ScriptBatch {
  readonly parts: readonly ScriptPart[];
  /** The statements to send. They are the batch's `parts`, preceded by a PRAGMA if foreign keys are on. */
  readonly statements: readonly SqlStatement[];
  readonly options: BatchOptions;
}

/**
 * Defers foreign key checks to the end of the batch, so that child rows can precede their parent rows, as
 * they do in dumps.
 */
const DEFER_FOREIGN_KEYS: SqlStatement = { sql: "PRAGMA defer_foreign_keys = ON" };

const DROPPED: ReadonlySet<string> = new Set(["BEGIN", "COMMIT", "END", "SAVEPOINT", "RELEASE"]);

/** Whether a statement should be sent. Throws if it cannot be loaded at all. */
export function isSent(statement: StatementText): boolean {
  if (statement.keyword === "ROLLBACK") {
    throw new Error(
      "ROLLBACK cannot be loaded: the script is sent in batches, and earlier batches are already committed",
    );
  }
  rejectOtherFiles(statement);
  return !DROPPED.has(statement.keyword);
}

/** Throws if a statement would access other files on the local machine. */
export function rejectOtherFiles({ keyword, text }: StatementText): void {
  if (keyword === "ATTACH" || keyword === "DETACH" || /^VACUUM\b.*\bINTO\b/is.test(text)) {
    throw new Error(`${keyword} cannot be loaded: a script may access only one database`);
  }
}

export class ScriptBatches {
  readonly #statementsMax: number;
  #parts: ScriptPart[] = [];
  #bytes = 0;
  readonly #temporary = new TemporaryNames();
  /** Whether the most recently added part belongs to a split statement that has more parts to come. */
  #isDivided = false;
  /**
   * Whether the most recently added part completes a split statement. The batch must end at such a part. If
   * the batch continued, a later failure would roll that part back and leave the split statement half
   * applied.
   */
  #endsDivided = false;

  constructor(statementsMax: number) {
    this.#statementsMax = statementsMax;
  }

  /**
   * Adds a part. If the current batch is full or has a different foreign key setting, this method returns
   * that batch and starts a new one. A batch continues for as long as it has temporary objects.
   */
  add(part: ScriptPart): ScriptBatch | undefined {
    const bytes = requestBytesOf(part.statement);
    const last = this.#parts.at(-1);
    if (!this.#temporary.isEmpty) this.#extend(part, bytes);
    const isFull = last !== undefined && this.#temporary.isEmpty &&
      (this.#parts.length >= this.#statementsMax || this.#bytes + bytes > BATCH_BYTES_MAX ||
        last.foreignKeys !== part.foreignKeys || this.#endsDivided);
    this.#endsDivided = part.isLast && this.#isDivided;
    this.#isDivided = !part.isLast;
    const full = isFull ? this.take() : undefined;
    this.#parts.push(part);
    this.#bytes += bytes;
    this.#temporary.note(part.statement.sql);
    return full;
  }

  /** Prepares a batch that cannot end for another part. */
  #extend(part: ScriptPart, bytes: number): void {
    if (this.#bytes + bytes > UNDIVIDED_BYTES_MAX) {
      throw new Error(
        `the statements that share temporary objects exceed ${UNDIVIDED_BYTES_MAX} bytes; ` +
          "drop those objects sooner, or use permanent tables",
      );
    }
    if (part.foreignKeys === this.#parts.at(-1)!.foreignKeys) return;
    this.#parts.push({
      ...part,
      statement: { sql: `PRAGMA foreign_keys = ${part.foreignKeys}` },
      isLast: false,
    });
  }

  /** Returns the parts added since the last batch, or undefined if there are none. */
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
