/** Describes what mounts have left in the cluster. Any node can do so, whether the mounts are running or not. */
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { Database } from "../../pages/database.ts";
import { isMarked } from "../../pages/external_mark.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { FileAccess, MountRecord, StoredMount } from "../../service/mounts.ts";
import type { Statement } from "../../sql/values.ts";
import { selectAccess } from "./access_table.ts";
import { selectLeases } from "./lease_table.ts";
import type { MountDeps } from "./mount_deps.ts";
import { selectRecordsOf } from "./record_table.ts";
import { readFirstPage, readRows } from "./stored_state.ts";

export class StoredMounts {
  readonly #deps: MountDeps;
  /** Keeps a repeated listing from opening the files of idle databases. */
  readonly #marks = new WeakMap<Database, { readonly index: LogIndex; readonly isMarked: boolean }>();

  constructor(deps: MountDeps) {
    this.#deps = deps;
  }

  /** See `MountAdmin.describeMounts`. */
  async describe(names: readonly string[], deadlineMs: Milliseconds): Promise<StoredMount[]> {
    const records = await this.#readJson<MountRecord>(selectRecordsOf(names), deadlineMs);
    const wereUsed = records.size > 0 || await this.#readSettings(selectLeases(""), deadlineMs) !== undefined;
    if (!wereUsed && names.length > 1) return [];
    const access = await this.#readJson<FileAccess>(selectAccess(names), deadlineMs);
    const found: StoredMount[] = [];
    for (const name of names) {
      const each = {
        name,
        isMarked: await this.#isMarked(name),
        record: records.get(name),
        access: access.get(name),
      };
      if (each.isMarked || (each.record ?? each.access) !== undefined) found.push(each);
    }
    return found;
  }

  async accessOf(name: string, deadlineMs: Milliseconds): Promise<FileAccess | undefined> {
    return (await this.#readJson<FileAccess>(selectAccess([name]), deadlineMs)).get(name);
  }

  async #isMarked(name: string): Promise<boolean> {
    const database = this.#deps.store.find(name);
    if (database === undefined) return false;
    const [index, known] = [changeIndexOf(database), this.#marks.get(database)];
    if (known?.index === index) return known.isMarked;
    const first = await readFirstPage(this.#deps, database);
    const mark = { index, isMarked: first !== undefined && isMarked(first) };
    this.#marks.set(database, mark);
    return mark.isMarked;
  }

  /** Returns the values by database. */
  async #readJson<Value>(query: Statement, deadlineMs: Milliseconds): Promise<Map<string, Value>> {
    const rows = await this.#readSettings(query, deadlineMs) ?? [];
    return new Map(rows.map(([database, text]) => [database, JSON.parse(text)]));
  }

  /** Returns undefined if the query's table does not exist. */
  async #readSettings(query: Statement, deadlineMs: Milliseconds): Promise<[string, string][] | undefined> {
    const settings = this.#deps.store.find(SETTINGS_DATABASE);
    return settings && await readRows(this.#deps, settings, query, deadlineMs);
  }
}
