import { NodeError } from "../../../core/base/errors.ts";
import { createsTemporary, TemporaryNames } from "../../../core/sql_text/temporary_names.ts";
import { rejection } from "../../server/sessions/session_transaction.ts";
import type { LineRequest } from "./request.ts";

/** Remembers the temporary objects that a connection's requests did not drop. */
export class DiscardedNames {
  readonly #byDatabase = new Map<string, TemporaryNames>();

  /** Runs the request, unless it uses one of those objects. */
  async run<T>(request: LineRequest, work: (request: LineRequest) => Promise<T>): Promise<T> {
    const { database, isDry } = request;
    const known = this.#byDatabase.get(database);
    if (known === undefined && !request.statements.some(({ sql }) => createsTemporary(sql))) {
      return await work(request);
    }
    const names = known ?? new TemporaryNames();
    let mayHaveCommitted = !isDry;
    names.note("BEGIN");
    try {
      const statements = request.statements.map((statement) => {
        const verdict = names.check(statement.sql);
        if (verdict.kind === "fail") throw rejection(verdict.message);
        names.note(statement.sql);
        return verdict.kind === "drop" ? { ...statement, sql: verdict.sql } : statement;
      });
      return await work({ ...request, statements });
    } catch (error) {
      mayHaveCommitted &&= error instanceof NodeError && error.mayHaveCommitted;
      throw error;
    } finally {
      names.note(mayHaveCommitted ? "COMMIT" : "ROLLBACK");
      names.discard();
      if (names.hasDiscarded) this.#byDatabase.set(database, names);
      else this.#byDatabase.delete(database);
    }
  }
}
