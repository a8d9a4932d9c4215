import type { Milliseconds } from "../base/ids.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../base/settings.ts";
import type { GroupOptions } from "../group/group_options.ts";
import type { Databases } from "../service/databases.ts";
import type { Sql } from "../service/sql.ts";
import type { Statement } from "../sql/values.ts";

type SettingsNode = Pick<Sql, "query" | "write"> & Pick<Databases, "createDatabase">;

/** Runs the node's own statements on the settings database. */
export class SettingsAccess {
  readonly #node: SettingsNode;
  readonly #options: Pick<GroupOptions, "clock" | "store">;

  constructor(node: SettingsNode, options: Pick<GroupOptions, "clock" | "store">) {
    this.#node = node;
    this.#options = options;
  }

  /** The query is linearizable, so this node has caught up when it returns, even if there is no table. */
  async read<Row>({ sql, parameters }: Statement, deadlineMs: Milliseconds): Promise<Row[]> {
    try {
      const { fields } = await this.#node.query({
        database: SETTINGS_DATABASE,
        sql,
        parameters,
        level: "linearizable",
        timeoutMs: deadlineMs - this.#options.clock.nowMs(),
        ...AS_ROWS,
      });
      return toRows<Row>(fields.bytes);
    } catch (error) {
      if (isNothingSet(error)) return [];
      throw error;
    }
  }

  /** Runs the statements as one transaction, and creates the database if necessary. */
  async write(statements: readonly Statement[], deadlineMs: Milliseconds): Promise<void> {
    const { clock, store } = this.#options;
    const database = SETTINGS_DATABASE;
    if (store.find(database) === undefined) {
      await this.#node.createDatabase(database, false, deadlineMs - clock.nowMs());
    }
    await this.#node.write({
      database,
      kind: "batch",
      statements,
      timeoutMs: deadlineMs - clock.nowMs(),
      ...AS_ROWS,
    });
  }
}
