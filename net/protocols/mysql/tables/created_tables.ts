/** Connects a new table or view to the views and triggers that already name it. */
import type { CancelSignal } from "../../../../core/base/ports.ts";
import { AS_ROWS, toRows } from "../../../../core/base/settings.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { MysqlFailure } from "../failure.ts";
import { failureOf } from "../failure_codes.ts";
import { only } from "../sql/client_statement.ts";
import { TABLE_MARKER } from "../sql/table_facts.ts";
import type { ServerFacts } from "../sql/translate.ts";
import { uses } from "./dependents.ts";
import { atomically } from "./schema_transaction.ts";

/** An object that has followed a rename has double quotes, and has the former name only in its note. */
const POSSIBLE_USERS =
  `SELECT sql FROM sqlite_schema WHERE type IN ('view', 'trigger') AND tbl_name <> ?1 COLLATE NOCASE
  AND instr(sql, '${TABLE_MARKER}') AND (instr(lower(sql), lower(?1)) OR instr(sql, '"'))`;

/** Updates the views and triggers that were created before a table or view that they name, as happens in a dump. */
export async function afterCreation(
  session: Session,
  name: string,
  database: string,
  signal: CancelSignal,
  client: ServerFacts,
): Promise<void> {
  const users = await session.run(only(POSSIBLE_USERS), [name], signal, AS_ROWS);
  if (!toRows<[string]>(users!.bytes).some(([sql]) => uses(sql, name))) return;
  await atomically(
    session,
    database,
    signal,
    client,
    (_, retranslation) => retranslation.ofDependents([{ name, isNew: true, newColumns: [] }]),
  ).catch((error) => {
    const { number, state, message } = failureOf(error);
    throw new MysqlFailure(
      number,
      state,
      `Created ${name}, but cannot update the views and triggers that use it: ${message}; create them again`,
    );
  });
}
