import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { databasesIn } from "../../base/mounts/mount_options_text.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { MountRecord, MountRequest } from "../../service/mounts.ts";
import type { Statement } from "../../sql/values.ts";
import { SettingsReader } from "../settings_reader.ts";
import type { MountDeps } from "./mount_deps.ts";
import { differsFromRecord } from "./record_checks.ts";
import { deleteRecords, encodeRecord, type RecordRow, saveRecords, SELECT_RECORDS } from "./record_table.ts";

/** The number of rows in one write to an upload, which bounds its size. */
const ROWS_PER_WRITE = 100;

/** Records which databases and patterns belong to one directory. The table is read on demand, and only by the leader. */
export class Records {
  readonly #deps: MountDeps;
  readonly #reader: SettingsReader<RecordRow>;
  #rows: ReadonlyMap<string, string> = new Map();
  #failure = "";

  constructor(deps: MountDeps) {
    this.#deps = deps;
    this.#reader = new SettingsReader(deps, {
      sql: SELECT_RECORDS,
      onFailed: (error) => this.#failure = error,
      use: (rows) => {
        this.#rows = new Map(rows);
        this.#failure = "";
      },
    });
  }

  /** Resolves when the rows include every change that was published before the call. */
  async #read(): Promise<void> {
    this.#reader.refresh();
    const { reading } = this.#reader;
    // If the rows are outdated and no read is in progress, the reader is pausing after a failure.
    if (reading === undefined && !this.#reader.isOutdated) return;
    await reading;
    if (reading !== undefined && this.#failure === "") return;
    const cause = this.#failure && ` (${this.#failure})`;
    throw new NodeError(
      "timeout",
      `Cannot read the mount records in ${SETTINGS_DATABASE}${cause}; try again`,
    );
  }

  /**
   * @returns the databases whose records are obsolete, because all of those records' databases were dropped
   * @throws NodeError `statement_refused` if the request differs from any other record
   */
  async check({ databases, directory, changesRecord }: MountRequest): Promise<string[]> {
    await this.#read();
    const given = encodeRecord(directory);
    const obsolete: string[][] = [];
    for (const { name } of databases) {
      const text = this.#rows.get(name);
      if (text === undefined) continue;
      const stored: MountRecord = JSON.parse(text);
      if (!databasesIn(stored).some((each) => this.#exists(each))) obsolete.push(this.#sharing(text));
      else if (text !== given && !changesRecord) {
        throw differsFromRecord(name, stored, directory);
      }
    }
    return obsolete.flat();
  }

  /** Returns the databases that still have this record. */
  #sharing(text: string): string[] {
    return databasesIn(JSON.parse(text)).filter((name) => this.#rows.get(name) === text);
  }

  /** In a fleet, a database may exist in another cluster. */
  #exists(name: string): boolean {
    const { store } = this.#deps;
    const state = store.placements.at(name)?.state;
    return store.findAtTip(name) !== undefined || (state !== undefined && state !== "here");
  }

  /** Returns the statements that store the record, or none if it is stored already. */
  async saving(record: MountRecord): Promise<Statement[]> {
    await this.#read();
    const [names, text] = [databasesIn(record), encodeRecord(record)];
    if (names.every((name) => this.#rows.get(name) === text)) return [];
    const former = this.#rows.get(record.database);
    const leaving = former === undefined ? [] : this.#sharing(former);
    return [...deleteRecords(leaving), ...saveRecords(names.map((name) => [name, text]))];
  }

  /** Deletes a database's record if the files' database no longer exists. Returns whether it did so. */
  async removeIfOrphaned(name: string, deadlineMs: Milliseconds): Promise<boolean> {
    await this.#read();
    const text = this.#rows.get(name);
    if (text === undefined) return false;
    const { database: files }: MountRecord = JSON.parse(text);
    if (this.#exists(files)) return false;
    await this.remove(this.#sharing(text).filter((each) => each === name || each === files), deadlineMs);
    return true;
  }

  async remove(names: readonly string[], deadlineMs: Milliseconds): Promise<void> {
    const { systemTables, writes } = this.#deps;
    await systemTables.outsideCarryOver(() =>
      writes.run(SETTINGS_DATABASE, deleteRecords(names), deadlineMs)
    );
    await this.#read();
  }

  /** Returns the writes that copy the records into an upload that will replace the settings database. */
  async copying(): Promise<Statement[][]> {
    await this.#read();
    const rows = [...this.#rows];
    const writes: Statement[][] = [];
    while (rows.length > 0) writes.push(saveRecords(rows.splice(-ROWS_PER_WRITE)));
    return writes;
  }
}
