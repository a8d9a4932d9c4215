import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../../base/settings.ts";
import { CODE_PREFIX } from "../../sql/procedures/system_table_changes.ts";
import type { SharedModule } from "../../sql/procedures/shared_code.ts";
import type { SqlParameters, Statement } from "../../sql/values.ts";
import type { SettingsReaderDeps } from "../settings_reader.ts";

const TABLE = "module_code";
/** The `database` column names the database that first deployed the code. */
const CREATE = `CREATE TABLE IF NOT EXISTS ${TABLE}
  (hash TEXT PRIMARY KEY, database TEXT NOT NULL, unused_ms INTEGER, code BLOB NOT NULL) STRICT`;
const ADD = `INSERT OR IGNORE INTO ${TABLE}(hash, database, code) VALUES (?, ?, ?)`;
/** Whether any database references the hash, according to the system table list. */
const IS_USED = `hash IN (SELECT substr(name, ${CODE_PREFIX.length + 1}) FROM own_tables
  WHERE substr(name, 1, ${CODE_PREFIX.length}) = '${CODE_PREFIX}')`;
/** Matches rows whose `unused_ms` must be set or cleared, and rows that are due for deletion. */
const OUTDATED = `${IS_USED} = (unused_ms IS NOT NULL) OR unused_ms < ?1`;
const MARK =
  `UPDATE ${TABLE} SET unused_ms = iif(${IS_USED}, NULL, ?) WHERE ${IS_USED} = (unused_ms IS NOT NULL)`;
const REMOVE = `DELETE FROM ${TABLE} WHERE unused_ms < ?`;
/**
 * Deletes a database's oldest unused code if the database exceeds its byte allowance. The statement reads the
 * system table list only if the allowance is exceeded.
 */
const REMOVE_SURPLUS = `DELETE FROM ${TABLE} WHERE rowid IN (
  SELECT id FROM (
    SELECT rowid AS id, sum(length(code)) OVER (ORDER BY rowid DESC) AS bytes FROM ${TABLE} WHERE database = ?
  ) WHERE bytes > ${LIMITS.broughtCodeBytesMax}
) AND NOT ${IS_USED}`;

export interface ModuleCodeDeps extends SettingsReaderDeps {
  readonly retainMs: Milliseconds;
  readonly archive?: { readonly keepMs: Milliseconds } | undefined;
}

/**
 * Stores large module code in the settings database, keyed by hash, so that the cluster needs only one copy.
 * The code is stored before any database references it. It is kept for as long as any readable history
 * references it.
 */
export class ModuleCode {
  readonly #deps: ModuleCodeDeps;

  constructor(deps: ModuleCodeDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the compressed code, or undefined if the cluster does not have it.
   * @throws NodeError
   */
  async read(hash: string): Promise<Uint8Array | undefined> {
    const [row] = await this.#rows<[{ base64: string }]>(`SELECT code FROM ${TABLE} WHERE hash = ?`, [hash]);
    return row && Uint8Array.fromBase64(row[0].base64);
  }

  /**
   * Yields the statements that copy all code to another settings database, one module at a time.
   * @throws NodeError
   */
  async *copying(): AsyncGenerator<Statement[]> {
    for (
      const [hash, database] of await this.#rows<[string, string]>(
        `SELECT hash, database FROM ${TABLE} ORDER BY rowid`,
      )
    ) {
      const packed = await this.read(hash);
      if (packed !== undefined) {
        yield [{ sql: CREATE, parameters: [] }, { sql: ADD, parameters: [hash, database, packed] }];
      }
    }
  }

  /**
   * Returns the statements that store a database's module code if it is missing. The system table list must
   * already record that the database uses the code.
   */
  adding(database: string, modules: readonly SharedModule[]): Statement[] {
    if (modules.length === 0) return [];
    const added = modules.map(({ hash, packed }) => ({ sql: ADD, parameters: [hash, database, packed] }));
    return [{ sql: CREATE, parameters: [] }, ...added, { sql: REMOVE_SURPLUS, parameters: [database] }];
  }

  /**
   * Returns the statements that delete long-unused code, or none if there is nothing to do.
   * @throws NodeError
   */
  async tidying(): Promise<Statement[]> {
    const { clock, retainMs, archive } = this.#deps;
    const nowMs = Math.floor(clock.wallMs());
    const beforeMs = nowMs - Math.ceil(Math.max(LIMITS.sharedCodeKeptMs, retainMs, archive?.keepMs ?? 0));
    const outdated = await this.#rows(`SELECT 1 FROM ${TABLE} WHERE ${OUTDATED} LIMIT 1`, [beforeMs]);
    if (outdated.length === 0) return [];
    return [{ sql: MARK, parameters: [nowMs] }, { sql: REMOVE, parameters: [beforeMs] }];
  }

  async #rows<Row>(sql: string, parameters: SqlParameters = []): Promise<Row[]> {
    const { store, pool, clock } = this.#deps;
    const view = store.find(SETTINGS_DATABASE)?.openView();
    if (view === undefined) return [];
    const deadlineMs = clock.nowMs() + LIMITS.requestMsDefault;
    try {
      return toRows((await pool.read(view, { sql, parameters, deadlineMs, ...AS_ROWS })).bytes);
    } catch (error) {
      if (isNothingSet(error)) return [];
      throw error;
    } finally {
      view.close();
    }
  }
}
