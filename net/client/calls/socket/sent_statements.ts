/** The statements that a node remembers for one socket, and the columns of their latest results. */
import { CALL_LIMITS, type ResultFacts } from "../../../common/call_messages.ts";
import type { Json, QueryParts } from "../attempt.ts";

export type Statement = Pick<QueryParts, "sql" | "level" | "maxAgeMs">;

/** The columns of a wider result are not kept, so that a socket's memory stays small. */
const HEAD_LENGTH_MAX = 4_096;

interface Columns {
  readonly columns: readonly unknown[];
  readonly types: readonly unknown[];
}

export class SentStatement {
  readonly number: number;
  readonly #level: string | undefined;
  /** The JSON before the rows of the latest result, and its values. */
  #head: (Columns & { readonly text: string }) | undefined;

  constructor(number: number, level: string | undefined) {
    this.number = number;
    this.#level = level;
  }

  /**
   * Returns the body that the query's HTTP response would have had. Unchanged columns are not parsed again, because
   * they cost more than a row.
   * @param fields the JSON of `columns`, `types` and `rows`, without braces
   */
  toResponse(fields: string, { index, ageMs, timeMs }: ResultFacts): Json {
    const head = this.#head;
    const isKnown = head !== undefined && fields.slice(0, head.text.length) === head.text;
    const whole: (Columns & Json) | undefined = isKnown ? undefined : JSON.parse(`{${fields}}`);
    const { columns, types } = whole ?? head!;
    if (whole !== undefined) this.#remember(whole);
    return {
      // The application may modify its result.
      columns: columns.slice(),
      types: types.slice(),
      rows: whole === undefined ? JSON.parse(fields.slice(head!.text.length)) : whole.rows,
      index,
      level: this.#level ?? "linearizable",
      age_ms: ageMs === Infinity ? undefined : ageMs,
      time_ms: timeMs,
    };
  }

  /** A slice of the response would keep all of it in memory, so this encodes the head again. */
  #remember({ columns, types }: Columns): void {
    const text = `${JSON.stringify({ columns, types }).slice(1, -1)},"rows":`;
    this.#head = text.length <= HEAD_LENGTH_MAX ? { text, columns, types } : undefined;
  }
}

export class SentStatements {
  readonly #byKey = new Map<string, SentStatement>();
  #count = 0;
  #bytes = 0;

  find(statement: Statement): SentStatement | undefined {
    return this.#byKey.get(keyOf(statement));
  }

  /** When the node's table is full, the numbers start over. */
  add(statement: Statement, bytes: number): SentStatement {
    if (this.#count === CALL_LIMITS.statementsMax || this.#bytes + bytes > CALL_LIMITS.statementsBytesMax) {
      this.#byKey.clear();
      this.#count = this.#bytes = 0;
    }
    this.#bytes += bytes;
    const sent = new SentStatement(this.#count++, statement.level);
    this.#byKey.set(keyOf(statement), sent);
    return sent;
  }
}

/** SQL with a NUL is never a statement, so it cannot equal another key. */
function keyOf({ sql, level, maxAgeMs }: Statement): string {
  return level === undefined && maxAgeMs === undefined ? sql : `${sql}\0${level} ${maxAgeMs}`;
}
