/**
 * Rejects the DROP TABLE statements for which a leader that runs 0.13.0 could delete the rows of other tables.
 * Remove after 0.14, together with `Sql.mayHaveOlderLeader`.
 */
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { AS_ROWS, toRows } from "../../base/settings.ts";
import type { Committed, Transaction, TransactionRunOptions } from "../../service/sql.ts";
import { TransactionWrapper } from "../../service/transaction_wrapper.ts";
import type { ClientState, EncodedFields, Statement } from "../../sql/values.ts";
import { foreignKeysSwitch, modeOf, modeStatement } from "../../sql_text/foreign_keys_switch.ts";
import { droppedTableOf, schemaStatementOf } from "../../sql_text/temporary_names.ts";

const REFERENCES = `SELECT lower(s.name), lower(k."table")
  FROM main.sqlite_schema AS s, pragma_foreign_key_list(s.name, 'main') AS k
  WHERE s.type = 'table' AND s.rootpage > 0`;

/** Runs a query with the format `AS_ROWS`. */
type Query = (statement: Statement) => Promise<EncodedFields>;

/** @throws NodeError if one of the statements drops a referenced table with foreign keys on */
export async function requireSafeDrops(
  statements: readonly Statement[],
  areOn: boolean,
  query: Query,
): Promise<void> {
  if (!statements.some(({ sql }) => droppedTableOf(sql) !== undefined)) return;
  const fields = await query({ sql: REFERENCES, parameters: [] });
  let references = toRows<[child: string, parent: string]>(fields.bytes);
  for (const { sql } of statements) {
    areOn = (foreignKeysSwitch(sql) ?? (areOn ? "on" : "off")) === "on";
    const { verb, name, other } = schemaStatementOf(sql) ?? {};
    if (verb === "alter" && other !== undefined) {
      references = references.map(([child, parent]) => [child, parent === name ? other.name : parent]);
    }
    const dropped = droppedTableOf(sql);
    if (dropped === undefined) continue;
    references = references.filter(([child]) => child !== dropped);
    const child = references.find(([, parent]) => parent === dropped)?.[0];
    if (!areOn || child === undefined) continue;
    throw new NodeError(
      "statement_refused",
      `Cannot drop the table ${dropped}: ${child} refers to it, and the leader runs an older version of walraft, which ` +
        "could delete its rows; finish the upgrade, or put PRAGMA foreign_keys = OFF in the same transaction or batch",
    );
  }
}

/** A transaction on a leader that may run 0.13.0. */
export class OlderLeaderTransaction extends TransactionWrapper {
  #areOn: boolean;

  constructor(inner: Transaction, client: ClientState | undefined) {
    super(inner);
    this.#areOn = modeOf(client) === "on";
  }

  async run(statement: Statement, options: TransactionRunOptions): Promise<EncodedFields> {
    const mode = (["on", "off", "guarded"] as const).find((each) => modeStatement(each) === statement.sql);
    if (mode !== undefined) this.#areOn = mode === "on";
    if (this.#areOn && options.isDescribed !== true) {
      const { timeoutMs, signal } = options;
      const own = { ...AS_ROWS, timeoutMs, signal, needsWriter: true };
      await requireSafeDrops([statement], true, async (query) => await this.inner.run(query, own));
    }
    return await this.inner.run(statement, options);
  }

  commit(timeoutMs: Milliseconds): Promise<Committed> {
    return this.inner.commit(timeoutMs);
  }
}
