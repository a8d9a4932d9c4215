/** Finds the entries that changed the schema, however few pages they wrote. */
import type { LogEntry } from "./log_entries.ts";
import { type ReadAt, readSchema, type SchemaObject } from "./schema.ts";

export interface ObjectChange {
  readonly action: "dropped" | "altered" | "created";
  readonly type: string;
  readonly name: string;
  /** The table that the object belongs to. */
  readonly table: string;
}

/** Each schema change costs about 15 requests. The newest ones are found first. */
const EXAMINED_MAX = 100;

export class SchemaChanges {
  readonly found = new Map<LogEntry, readonly ObjectChange[]>();
  isComplete = true;
  readonly #read: ReadAt;
  #examinedCount = 0;

  constructor(read: ReadAt) {
    this.#read = read;
  }

  /** @param entries consecutive entries of the database, newest first */
  async search(entries: readonly LogEntry[]): Promise<void> {
    if (entries.length === 0) return;
    await this.#bisect(
      entries,
      await this.#version(entries.at(-1)!.index - 1),
      await this.#version(entries[0]!.index),
    );
  }

  /** Every schema change raises the version, so a range with equal versions at its ends has none. */
  async #bisect(entries: readonly LogEntry[], before: number, after: number): Promise<void> {
    if (before === after) return;
    if (this.#examinedCount === EXAMINED_MAX) this.isComplete = false;
    else if (entries.length === 1) {
      this.#examinedCount++;
      const { index } = entries[0]!;
      const older = before === 0 ? [] : (await readSchema(this.#read, index - 1)).objects;
      const objects = differences(older, (await readSchema(this.#read, index)).objects);
      if (objects.length > 0) this.found.set(entries[0]!, objects);
    } else {
      const half = entries.length >> 1;
      const middle = await this.#version(entries[half]!.index);
      await this.#bisect(entries.slice(0, half), middle, after);
      await this.#bisect(entries.slice(half), before, middle);
    }
  }

  async #version(index: number): Promise<number> {
    return Number((await this.#read(index, "PRAGMA schema_version"))[0]![0]);
  }
}

/** Lists the dropped objects first, and omits the shadow tables of virtual tables. */
function differences(before: readonly SchemaObject[], after: readonly SchemaObject[]): ObjectChange[] {
  const keyOf = ({ type, name }: SchemaObject): string => `${type} ${name}`;
  const [older, newer] = [before, after].map((objects) =>
    new Map(objects.map((each) => [keyOf(each), each.sql]))
  );
  const changed = [
    ...before.filter((each) => !newer!.has(keyOf(each))).map((each) => ({
      ...each,
      action: "dropped" as const,
    })),
    ...after.filter((each) => older!.get(keyOf(each)) !== each.sql)
      .map((each) => ({
        ...each,
        action: older!.has(keyOf(each)) ? "altered" as const : "created" as const,
      })),
  ];
  const virtual = new Set(changed.filter(({ type }) => type === "virtual").map(({ name }) => name));
  return changed.filter(({ type, name }) => type !== "table" || !virtual.has(name.replace(SHADOW_SUFFIX, "")))
    .map(({ action, type, name, table }) => ({
      action,
      type: type === "virtual" ? "virtual table" : type,
      name,
      table,
    }));
}

const SHADOW_SUFFIX = /_(?:data|idx|content|docsize|config|node|parent|rowid|segments|segdir|stat)$/;
