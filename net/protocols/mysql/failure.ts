import { LIMITS } from "../../../core/base/limits.ts";

/** An error in MySQL's format. Clients act on its error number and SQLSTATE. */
export class MysqlFailure extends Error {
  override name = "MysqlFailure";

  /** @param state the five-character SQLSTATE */
  constructor(readonly number: number, readonly state: string, message: string) {
    super(message);
  }

  /**
   * The error number, SQLSTATE and message as one string, because a SQL function can pass only a string to
   * SQLite.
   */
  get encoded(): string {
    return `MySQL error ${this.number} (${this.state}): ${this.message}`;
  }

  /** Restores an error from its `encoded` message. Returns undefined for any other message. */
  static decode(encoded: string): MysqlFailure | undefined {
    const [, number, state, message] = /^MySQL error (\d{1,5}) \((\w{5})\): ([^]*)$/.exec(encoded) ?? [];
    return message === undefined ? undefined : new MysqlFailure(Number(number), state!, message);
  }
}

/** A BEGIN IMMEDIATE was canceled while it waited for the write lock. */
export class CanceledBegin extends MysqlFailure {}

export function syntaxFailure(message: string): MysqlFailure {
  return new MysqlFailure(1064, "42000", message);
}

export function nullRejected(column: string): MysqlFailure {
  return new MysqlFailure(1048, "23000", `Column '${column}' cannot be null`);
}

/**
 * Returns the error for a key that differs from a stored one only in the case of non-ASCII letters.
 * @param isError whether MySQL also fails, instead of skipping, updating or replacing a row
 */
export function otherSpelling(entry: string, key: string, isError: boolean): MysqlFailure {
  const message = `Duplicate entry '${entry}' for key '${key}'`;
  if (isError) return new MysqlFailure(1062, "23000", message);
  return new MysqlFailure(
    1235,
    "42000",
    `${message} differs from another entry only in the case of non-ASCII letters, ` +
      "which this statement cannot resolve; use the same spelling",
  );
}

/** Returns the error for a MySQL feature that this server lacks. */
export function unsupported(what: string): MysqlFailure {
  return new MysqlFailure(1235, "42000", `${what} is not supported: this server runs SQL on SQLite`);
}

/**
 * Returns the error for a statement that is too long. The length is limited because parsing runs on the
 * thread that sends heartbeats.
 */
export function tooLong(): MysqlFailure {
  return new MysqlFailure(
    1153,
    "08S01",
    `The statement is too long: the limit is ${LIMITS.requestValuesMax} tokens; split it into smaller statements`,
  );
}
