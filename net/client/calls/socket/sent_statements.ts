/** The statements that a node remembers for one socket, and the columns of their latest results. */
import { CALL_LIMITS, type ResultFacts } from "../../../common/call_messages.ts";
import type { Json, QueryParts } from "../attempt.ts";
import { toRowObject } from "../../values/json_values.ts";
import type { RowOptions } from "../../values/results.ts";
import type { SqlValue } from "../../values/row_types.ts";
import { ResultReader } from "./result_reader.ts";

export type Statement = Pick<QueryParts, "sql" | "level" | "maxAgeMs">;

/** The columns of a wider result are not kept, so that a socket's memory stays small. */
const HEAD_LENGTH_MAX = 4_096;

/** The bytes before a result's rows, as Latin-1, and their values. */
interface Head {
  readonly text: string;
  readonly columns: readonly string[];
  readonly types: readonly unknown[];
}

export class SentStatement {
  readonly number: number;
  readonly #level: string | undefined;
  #head: Head | undefined;

  constructor(number: number, level: string | undefined) {
    this.number = number;
    this.#level = level;
  }

  /**
   * Returns the body that the query's HTTP response would have had, but with `decodedRows` in their final form.
   * @param fields the MessagePack of `columns`, `types` and `rows`, without a map's head
   */
  toResponse(fields: Uint8Array, facts: ResultFacts, options: RowOptions): Json {
    const reader = new ResultReader(fields, options.integers === "bigint");
    const { columns, types } = this.#readHead(reader);
    const decodedRows = new Array<object>(reader.arrayLength());
    const shared = options.rows === "arrays" ? undefined : new Array<SqlValue>(columns.length);
    for (let at = 0; at < decodedRows.length; at++) {
      const values = reader.values(reader.arrayLength(), shared);
      decodedRows[at] = shared === undefined ? values : toRowObject(values, columns);
    }
    // The application may modify its result.
    return this.withFacts({ columns: columns.slice(), types: types.slice(), decodedRows }, facts);
  }

  /** Adds the remaining fields of a query's response to `fields`. */
  withFacts(fields: Record<string, unknown>, { index, ageMs, timeMs }: ResultFacts): Json {
    fields.index = index;
    fields.level = this.#level ?? "linearizable";
    fields.age_ms = ageMs === Infinity ? undefined : ageMs;
    fields.time_ms = timeMs;
    return fields;
  }

  /** Unchanged columns are not decoded again, because they cost more than a row. */
  #readHead(reader: ResultReader): Head {
    const known = this.#head;
    if (known !== undefined && reader.latin1(0, known.text.length) === known.text) {
      reader.at = known.text.length;
      return known;
    }
    const columns = reader.values(reader.field("columns")) as string[];
    const types = reader.values(reader.field("types"));
    if (reader.value() !== "rows") throw new Error("Expected the field rows");
    const head = { text: reader.latin1(0, reader.at), columns, types };
    this.#head = reader.at <= HEAD_LENGTH_MAX ? head : undefined;
    return head;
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
