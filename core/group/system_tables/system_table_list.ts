import { mustHave } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { RecentMap } from "../../base/recent_map.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows, toSettingsError } from "../../base/settings.ts";
import type { Database, View } from "../../pages/database.ts";
import {
  CODE_PREFIX,
  SELECT_SYSTEM_TABLES,
  type SystemTableUpdate,
} from "../../sql/procedures/system_table_changes.ts";
import { SELECT_SHARED } from "../../sql/procedures/shared_code.ts";
import type { Statement } from "../../sql/values.ts";
import type { MemberVersions } from "../members/member_versions.ts";
import { SettingsReader } from "../settings_reader.ts";
import { ModuleCode, type ModuleCodeDeps } from "./module_code.ts";

const TABLE = "own_tables";
const CREATE = `CREATE TABLE IF NOT EXISTS ${TABLE} (database TEXT, name TEXT, PRIMARY KEY (database, name))
  STRICT, WITHOUT ROWID`;
const ADD = `INSERT OR IGNORE INTO ${TABLE} (database, name) SELECT ?1, value FROM json_each(?2)`;
const SELECT_ALL = `SELECT json_group_array(json_array(database, name)) FROM ${TABLE}`;
const ADD_ALL = `INSERT OR IGNORE INTO ${TABLE} (database, name)
  SELECT value ->> 0, value ->> 1 FROM json_each(?)`;
const REMOVE = `DELETE FROM ${TABLE} WHERE database = ?1 AND name NOT IN (SELECT value FROM json_each(?2))`;
/** The first in the list: where it has anything, there is no need to look at others. */
const FIRST = `SELECT database FROM ${TABLE} LIMIT 1`;
/** Databases whose rows the leader remembers, so that it writes none in vain. */
const KNOWN_MAX = 10_000;
/** How often the leader looks whether the list is needed. A new one has better things to do at first. */
const TIDY_MS = 600_000;
const FIRST_TIDY_MS = 60_000;
/** Databases that one look may find to be empty. */
const TIDIED_MAX = 1_000;

export interface SystemTableListDeps extends ModuleCodeDeps {
  readonly versions: Pick<MemberVersions, "systemTablesRejection">;
  /** On the leader: changes the settings database, and makes it where it is missing; or an upload that is to take its place. */
  readonly writeSettings: (
    statements: readonly Statement[],
    deadlineMs: Milliseconds,
    upload?: Database,
  ) => Promise<unknown>;
  /** On the leader: removes the tables of a database that have no rows. */
  readonly tidy: (database: string, deadlineMs: Milliseconds) => Promise<unknown>;
  /** Some database has such tables, or none has any more: versions before them must not, or may, open this node's data. */
  readonly onSystemTables: (areReachable: boolean) => Promise<void>;
}

/**
 * The list of all databases that have tables of walraft's own (`modules`, `jobs` and so on): rows of the table `own_tables` in the
 * settings database. The leader writes a row before the log has the table, and removes it behind the entry that removes the table. So
 * whatever has such a table is in the list.
 */
export class SystemTableList {
  readonly #deps: SystemTableListDeps;
  readonly #reader: SettingsReader<readonly [string]>;
  readonly code: ModuleCode;
  /** By database: the names in the list, sorted, where they are known for sure. */
  readonly #known = new RecentMap<string, string>(KNOWN_MAX);
  /** Changes of the rows of a database go one behind the other. */
  readonly #changing = new Map<string, Promise<void>>();
  /** All of them wait while another settings database is put in place. */
  #replacing: Promise<unknown> | undefined;
  #first: string | undefined;
  #tidyAtMs: Milliseconds | undefined;
  #isTidying = false;
  /** Called on the leader when a change is committed: the database has these tables, and maybe other rows in them than before. */
  onChanged: (database: string, names: readonly string[]) => void = () => {};

  constructor(deps: SystemTableListDeps) {
    this.#deps = deps;
    this.code = new ModuleCode(deps);
    this.#reader = new SettingsReader(deps, {
      sql: FIRST,
      onFailed: (facts) => deps.events.event("own_tables_unreadable", facts),
      use: (rows) => {
        this.#first = rows[0]?.[0];
        return deps.onSystemTables(this.areReachable);
      },
    });
  }

  /** Some database has such a table, as far as this node knows. */
  get areReachable(): boolean {
    return this.#first !== undefined;
  }

  /** No row is being added or removed. */
  get isSettled(): boolean {
    return this.#changing.size === 0;
  }

  /** See `SettingsReader`. */
  refresh(): void {
    this.#reader.refresh();
  }

  /** Why the database may get no such table now; undefined: it may. */
  refusal(database: string): string | undefined {
    if (database === SETTINGS_DATABASE) {
      return `the database ${SETTINGS_DATABASE} has the settings of the cluster, and nothing else`;
    }
    return this.#deps.versions.systemTablesRejection(this.areReachable);
  }

  /**
   * To be called before the log has a change by which a database has these tables.
   *
   * @throws NodeError when the list cannot be written; the change must not be made then
   */
  async add(database: string, { names, code }: SystemTableUpdate): Promise<void> {
    if (names.length === 0 || (code.length === 0 && this.#lists(database, names))) return;
    await this.#inTurn(database, async () => {
      const parameters = [database, JSON.stringify(names)];
      const added = this.code.adding(database, code);
      await this.#write([{ sql: CREATE, parameters: [] }, { sql: ADD, parameters }, ...added]);
      this.#known.delete(database);
      await this.#reader.reading;
    });
  }

  /**
   * To be called behind such a change: tables that are not among these are gone when it is committed.
   *
   * @param committed rejects when that is not known
   */
  keep(database: string, names: readonly string[], committed: Promise<LogIndex>): void {
    if (database === SETTINGS_DATABASE) this.#known.clear();
    committed.then(() => this.onChanged(database, names), () => {});
    if (!this.areReachable || this.#lists(database, names)) return void committed.catch(() => {});
    this.#inTurn(database, async () => {
      await committed;
      this.#known.delete(database);
      await this.#write([{ sql: REMOVE, parameters: [database, JSON.stringify(names)] }]);
      this.#known.set(database, toKey(names));
    }).catch((error) => {
      // A row too many costs a look at the database, and keeps older versions away.
      this.#deps.events.event("own_tables_not_unlisted", { database, error: String(error) });
    });
  }

  /** These rows are there, and no others. */
  #lists(database: string, names: readonly string[]): boolean {
    return this.#known.get(database) === toKey(names) && !this.#changing.has(database);
  }

  /**
   * Called on the leader with every tick. A queue may have run empty, and a leader may have died before it could remove a row: while
   * the list has any, the release before cannot open the data.
   */
  sweep(): void {
    const nowMs = this.#deps.clock.nowMs();
    this.#tidyAtMs ??= nowMs + FIRST_TIDY_MS;
    if (this.#isTidying || nowMs < this.#tidyAtMs) return;
    this.#tidyAtMs = nowMs + TIDY_MS;
    this.#isTidying = true;
    this.#tidy().then(() => this.#tidyCode()).catch((error) => {
      this.#deps.events.event("own_tables_not_unlisted", { error: String(error) });
    }).finally(() => this.#isTidying = false);
  }

  async #tidy(): Promise<void> {
    const { store, clock, tidy } = this.#deps;
    for (let count = 0; count < TIDIED_MAX && this.#first !== undefined; count++) {
      const database = this.#first;
      if (store.findAtTip(database) === undefined) this.keep(database, [], Promise.resolve(0));
      else await tidy(database, clock.nowMs() + LIMITS.requestMsDefault);
      await this.#changing.get(database);
      await this.#reader.reading;
      if (this.#first === database) return;
    }
  }

  async #tidyCode(): Promise<void> {
    const statements = await this.code.tidying();
    if (statements.length > 0) await this.#write(statements);
  }

  /**
   * Adds what the database has, after changes that no session of walraft has made.
   *
   * @param name under which it is listed
   * @returns the names of the tables
   * @throws NodeError
   */
  async addFrom(database: Database, name = database.name): Promise<readonly string[]> {
    // Its files may be gone, or be those of another database.
    if (this.#deps.store.get(database.id) !== database) {
      throw new NodeError("database_not_found", `Database ${database.name} was dropped`);
    }
    const view = database.openView();
    try {
      const names = await this.#read(view);
      await this.add(name, { names, code: [] });
      this.onChanged(name, names);
      return names;
    } finally {
      view.close();
    }
  }

  /**
   * Copies the list and the code into an uploaded settings database before it becomes visible, so that no death of a leader loses them.
   *
   * @param activate puts the upload in place
   * @throws NodeError; nothing was replaced if the copy has failed
   */
  async carryOver<T>(upload: Database, activate: () => Promise<T>): Promise<T> {
    const before = Promise.allSettled([this.#replacing, ...this.#changing.values()]);
    const replacing = before.then(() => this.#copyInto(upload)).then(activate);
    this.#replacing = replacing;
    try {
      return await replacing;
    } finally {
      if (this.#replacing === replacing) this.#replacing = undefined;
    }
  }

  async #copyInto(upload: Database): Promise<void> {
    const view = this.#deps.store.find(SETTINGS_DATABASE)?.openView();
    if (view === undefined) return;
    const rows = await this.#firstText(view, SELECT_ALL).catch((error) => {
      if (isNothingSet(error)) return "[]";
      throw error;
    }).finally(() => view.close());
    if (rows !== "[]") {
      await this.#write([{ sql: CREATE, parameters: [] }, { sql: ADD_ALL, parameters: [rows] }], upload);
    }
    for await (const statements of this.code.copying()) await this.#write(statements, upload);
  }

  async #read(view: View): Promise<readonly string[]> {
    const tables = JSON.parse(await this.#firstText(view, SELECT_SYSTEM_TABLES)) as string[];
    if (!tables.includes("modules")) return tables;
    const shared = JSON.parse(await this.#firstText(view, SELECT_SHARED)) as string[];
    return [...tables, ...shared.map((hash) => CODE_PREFIX + hash)];
  }

  async #firstText(view: View, sql: string): Promise<string> {
    const { pool, clock } = this.#deps;
    const deadlineMs = clock.nowMs() + LIMITS.requestMsDefault;
    const { bytes } = await pool.read(view, { sql, parameters: [], deadlineMs, ...AS_ROWS });
    return mustHave(toRows<readonly [string]>(bytes)[0], "the only row")[0];
  }

  /** What this node knew as leader may change without it. */
  onLeadershipLost(): void {
    this.#tidyAtMs = undefined;
    this.#known.clear();
  }

  async #write(statements: readonly Statement[], upload?: Database): Promise<void> {
    const { clock, writeSettings } = this.#deps;
    try {
      await writeSettings(statements, clock.nowMs() + LIMITS.requestMsDefault, upload);
    } catch (error) {
      const known = toSettingsError(error, TABLE);
      if (!(known instanceof NodeError)) throw known;
      const message = `Cannot add to the list of databases with procedures: ${known.message}`;
      throw new NodeError(known.code, message, known.details, { cause: known });
    }
  }

  async #inTurn(database: string, work: () => Promise<void>): Promise<void> {
    const own = this.#changing.get(database) ?? Promise.resolve();
    const before = this.#replacing === undefined ? own : Promise.allSettled([own, this.#replacing]);
    const turn = before.then(work, work);
    this.#changing.set(database, turn);
    try {
      await turn;
    } finally {
      if (this.#changing.get(database) === turn) this.#changing.delete(database);
    }
  }
}

function toKey(names: readonly string[]): string {
  return names.toSorted().join();
}
