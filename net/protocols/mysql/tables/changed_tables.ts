import { andThen, catching, type MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import { CHANGED_DEFINITION } from "../../../../core/sql/definition_digest.ts";
import { MysqlFailure } from "../failure.ts";
import type { ClientStatement } from "../sql/client_statement.ts";
import type { KnownTables } from "./known_tables.ts";

/** Each further translation needs another schema change to overtake the statement. */
const TRANSLATIONS_MAX = 10;

export interface Translator {
  readonly translate: () => ClientStatement;
  /** Translates the statement for the definitions that its own transaction sees, or returns undefined if it cannot. */
  readonly translateForSnapshot: () => Promise<ClientStatement> | undefined;
}

/** Runs a statement, and translates it again whenever SQLite has another definition of one of its tables. */
export function withCurrentTables<T>(
  tables: KnownTables,
  statement: ClientStatement,
  translator: Translator,
  run: (statement: ClientStatement) => MaybePromise<T>,
  count = 1,
): MaybePromise<T> {
  return catching(() => run(statement), (error) => {
    if (!needsTranslation(error, statement)) throw error;
    if (count === TRANSLATIONS_MAX) {
      throw new MysqlFailure(1412, "HY000", "Table definition has changed, please retry transaction");
    }
    tables.forget();
    return andThen(tables.withTables(translator.translate), (next) => {
      if (JSON.stringify(next.definitions) !== JSON.stringify(statement.definitions)) {
        return withCurrentTables(tables, next, translator, run, count + 1);
      }
      // The committed definitions are the same, so the statement sees its own transaction's change or an old snapshot.
      return andThen(translator.translateForSnapshot() ?? next, (own) => run({ ...own, definitions: [] }));
    });
  });
}

export function needsTranslation(error: unknown, { definitions }: ClientStatement): boolean {
  return error instanceof NodeError && error.message.endsWith(CHANGED_DEFINITION) && definitions.length > 0;
}
