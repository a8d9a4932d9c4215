/** Runs the statements of one schema change as a unit. */
import type { CancelSignal } from "../../../../core/base/ports.ts";
import { AS_ROWS, toRows } from "../../../../core/base/settings.ts";
import type { Sql } from "../../../../core/service/sql.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { only, RELEASE, SAVEPOINT, UNDO } from "../sql/client_statement.ts";
import type { ServerFacts } from "../sql/translate.ts";
import type { Run, Value } from "./alter_temporary.ts";
import { Retranslation } from "./retranslation.ts";

/** Runs `work` in a transaction, or in a savepoint if the session already has one. */
export async function atomically(
  session: Session,
  database: string,
  signal: CancelSignal,
  client: ServerFacts,
  work: (run: Run, retranslation: Retranslation) => Promise<void>,
): Promise<void> {
  const run: Run = async (sql, parameters = []) => {
    const fields = await session.run(only(sql), parameters, signal, AS_ROWS);
    return fields === undefined ? [] : toRows<Value[]>(fields.bytes);
  };
  const query: Sql["query"] = async ({ sql, parameters = [] }) => ({
    fields: (await session.run(only(sql), parameters, signal, AS_ROWS))!,
    index: 0,
    ageMs: 0,
  });
  const isInside = session.transaction.isBegun;
  await run(isInside ? SAVEPOINT.text : "BEGIN IMMEDIATE");
  try {
    await work(run, new Retranslation(run, { query }, client, database));
    await run(isInside ? RELEASE.text : "COMMIT");
  } catch (error) {
    if (isInside && !session.isAutocommit) await run(UNDO.text).then(() => run(RELEASE.text));
    else if (!isInside && session.transaction.isBegun) await run("ROLLBACK");
    throw error;
  }
}
