import { LIMITS } from "../../../core/base/limits.ts";

/** An error as MySQL's clients know it: they act on the number and on the state. */
export class MysqlFailure extends Error {
  override name = "MysqlFailure";

  /** @param state SQLSTATE: five characters */
  constructor(readonly number: number, readonly state: string, message: string) {
    super(message);
  }
}

export function syntaxFailure(message: string): MysqlFailure {
  return new MysqlFailure(1064, "42000", message);
}

/** What MySQL has and this server has not. */
export function unsupported(what: string): MysqlFailure {
  return new MysqlFailure(1235, "42000", `${what} is not supported: SQL is SQLite's here`);
}

/** Texts have a limit because they are read on the thread that sends heartbeats. */
export function tooLong(): MysqlFailure {
  return new MysqlFailure(
    1153,
    "08S01",
    `The statement is too long: it may have ${LIMITS.requestValuesMax} words, values and signs; send it in parts`,
  );
}
