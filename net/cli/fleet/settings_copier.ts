/** Copies the settings of the databases that one command moves between two clusters. */
import { HOLDS_TABLE } from "../../../core/group/holds/hold_table.ts";
import { readSettings, writeSettings } from "../../client/cluster/settings_rows.ts";
import type { SqlParameter, SqlStatement } from "../../client/mod.ts";
import { copyRevocations } from "./copy_tokens.ts";
import { type DatabaseSettings, fieldsIn, SettingsReader } from "./database_settings.ts";
import type { MovePlan, WriteSettings } from "./move_database.ts";
import type { Peer } from "./peers.ts";
import { hasAccess, isSame, settingsChanges } from "./settings_changes.ts";

/** The source's settings, and the arguments with which they were read. */
interface Reading {
  readonly settings: DatabaseSettings;
  readonly tokenIds: readonly string[];
}

export class SettingsCopier {
  readonly #source: SettingsReader;
  readonly #target: SettingsReader;
  /** The copies that all databases share, by a key for their content. */
  readonly #shared = new Map<string, Promise<void>>();

  constructor(source: Peer, target: Peer) {
    this.#source = new SettingsReader(source);
    this.#target = new SettingsReader(target);
  }

  /** Changes nothing, and returns the database's consumers. Throws MoveRefused if the settings cannot follow it. */
  async check(name: string): Promise<string[]> {
    const { settings } = await this.#compare(name, await this.#source.read(name, []));
    return fieldsIn(settings, HOLDS_TABLE).map((consumer) => String(consumer.name));
  }

  /**
   * If nothing has changed since the attempt's previous call, a call costs one read. Revocations and module code
   * need no fence, because they are only ever added, and all databases share them.
   */
  copying(name: string): MovePlan["copySettings"] {
    let copied: Reading & { readonly write: WriteSettings } | undefined;
    const copy = async (write: WriteSettings): Promise<void> => {
      // Between two attempts, another mover may have written to the target.
      if (copied?.write !== write) copied = undefined;
      const settings = await this.#source.read(name, copied?.tokenIds ?? []);
      const { revocationCount, rows } = settings;
      if (revocationCount > 0) {
        await this.#once(
          `${revocationCount} revocations`,
          () => copyRevocations(this.#source.peer, this.#target.peer),
        );
      }
      if (isSame(rows, copied?.settings.rows)) return;
      copied = undefined;
      const { statements, ...reading } = await this.#compare(name, settings);
      for (const [hash] of reading.settings.rows.own_tables ?? []) {
        await this.#once(`code ${hash}`, () => this.#copyCode(String(hash)));
      }
      if (statements.length > 0) {
        await write(
          statements.map(({ sql, params = [] }) => ({
            sql,
            parameters: params as (string | number | null)[],
          })),
        );
      }
      copied = { ...reading, write };
    };
    // A call from a failed attempt may still be running, and must not write after a later one.
    let last = Promise.resolve();
    return (write) => last = last.catch(() => {}).then(() => copy(write));
  }

  /** Reads both copies of every MySQL account that has access to the database in either cluster. */
  async #compare(
    name: string,
    settings: DatabaseSettings,
  ): Promise<Reading & { statements: SqlStatement[] }> {
    const accountsIn = ({ rows: { tokens = [] } }: DatabaseSettings): string[] =>
      tokens.filter((row) => row[0].includes("@") && hasAccess(row, name)).map(([id]) => id);
    const accounts = accountsIn(settings);
    const present = await this.#target.read(name, accounts);
    const tokenIds = accountsIn(present);
    if (tokenIds.some((id) => !accounts.includes(id))) settings = await this.#source.read(name, tokenIds);
    const sideOf = ({ peer }: SettingsReader) => ({ cluster: peer.name, clusterId: peer.clusterId });
    const statements = settingsChanges(
      name,
      { ...settings, ...sideOf(this.#source) },
      { ...present, ...sideOf(this.#target) },
      (table) => this.#source.creating(table),
    );
    return { settings, tokenIds, statements };
  }

  /** The target deletes the code after a while if the move is aborted, because no database uses it. */
  async #copyCode(hash: string): Promise<void> {
    const [source, target] = [this.#source.peer, this.#target.peer];
    const select = "SELECT hash, database, code FROM module_code WHERE hash = ?";
    const [params] = await readSettings<SqlParameter[]>(source.client, select, [hash], source.call);
    if (params === undefined) return;
    const sql =
      "INSERT INTO module_code (hash, database, code) VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET unused_ms = NULL";
    await writeSettings(
      target.client,
      [...this.#source.creating("module_code"), { sql, params }],
      target.call,
    );
  }

  #once(key: string, copy: () => Promise<void>): Promise<void> {
    return this.#shared.getOrInsertComputed(key, () =>
      copy().catch((error) => {
        this.#shared.delete(key);
        throw error;
      }));
  }
}
