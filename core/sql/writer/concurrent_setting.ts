import { CONCURRENT_TABLE } from "../../sql_text/concurrent_pragma.ts";
import type { SystemTable, SystemTables } from "../procedures/built_in/built_in.ts";
import type { SqlSession } from "../sql_session.ts";

const TABLE: SystemTable = { name: CONCURRENT_TABLE, definition: "(unused)" };

/** Runs `PRAGMA concurrent_transactions = …` inside a transaction, without affecting the client's counters. */
export function setConcurrent({ connection }: SqlSession, tables: SystemTables, isOn: boolean): void {
  const [changes, lastInsertRowid] = [connection.clientChanges(), connection.lastInsertRowid()];
  if (isOn) tables.open(TABLE);
  else tables.close(TABLE);
  connection.setChanges(changes);
  connection.setLastInsertRowid(lastInsertRowid);
}
