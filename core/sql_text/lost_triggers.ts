/** Finds the triggers that migrations lose. SQLite drops a table's triggers with it, even if the table is rebuilt. */
import { foldCase } from "./sql_tokens.ts";
import { quoteName } from "./quote_name.ts";
import { schemaStatementOf } from "./temporary_names.ts";

export const SELECT_TRIGGERS =
  `SELECT name, tbl_name AS "table", sql FROM main.sqlite_schema WHERE type = 'trigger'`;

export interface StoredTrigger {
  readonly name: string;
  readonly table: string;
  readonly sql: string;
}

interface Followed extends StoredTrigger {
  /** The lowercase names that its table has had during the current migration. The last is the current one. */
  tables: string[];
  state: "present" | "dropped" | "lost";
}

/**
 * Returns the reason to reject a migration, if it loses a trigger that no later one creates or drops.
 * @param later returns the statements of the later migrations
 */
export function lostTriggersOf(
  triggers: readonly StoredTrigger[],
  statements: readonly string[],
  later: () => readonly string[],
): string | undefined {
  const watch = new TriggerWatch(triggers);
  for (const sql of statements) watch.note(sql);
  watch.endMigration();
  if (watch.problem === undefined) return undefined;
  for (const sql of later()) if (schemaStatementOf(sql)?.type === "trigger") watch.note(sql);
  return watch.problem;
}

/** Follows the statements of consecutive migrations. */
export class TriggerWatch {
  readonly #triggers = new Map<string, Followed>();
  /** The tables that the current migration has created or renamed, under their current names. */
  readonly #newTables = new Set<string>();

  constructor(triggers: readonly StoredTrigger[]) {
    for (const trigger of triggers) this.#add(trigger);
  }

  /** Describes the triggers that the ended migrations have lost. */
  get problem(): string | undefined {
    const lost = [...this.#triggers.values()].filter(({ state }) => state === "lost");
    if (lost.length === 0) return undefined;
    const names = lost.map(({ name, table }) => `${name} on ${table}`).join(", ");
    return [
      `a table rebuild would lose ${lost.length === 1 ? "the trigger" : "the triggers"} ${names}. ` +
      "Add a new migration that keeps each trigger:",
      ...lost.map(({ sql }) => `${sql.replace(/[\s;]+$/, "")};`),
      "or that removes it:",
      ...lost.map(({ name }) => `DROP TRIGGER IF EXISTS ${quoteName(name)};`),
    ].join("\n");
  }

  note(sql: string): void {
    const { verb, type, schema, name, other } = schemaStatementOf(sql) ?? {};
    if (name === undefined || schema === "temp") return;
    if (type === "trigger") {
      if (verb === "create" && other !== undefined) this.#add({ name, table: other.name, sql });
      else this.#triggers.delete(name);
    } else if (type === "table") {
      if (verb === "create") this.#newTables.add(name);
      else if (verb === "drop") this.#drop(name);
      else if (other !== undefined) this.#rename(name, other.name);
    }
  }

  /** A table counts as rebuilt if the same migration gives its name to another table. */
  endMigration(): void {
    for (const [name, trigger] of this.#triggers) {
      if (trigger.state === "present") trigger.tables = trigger.tables.slice(-1);
      else if (trigger.tables.some((table) => this.#newTables.has(table))) trigger.state = "lost";
      else if (trigger.state === "dropped") this.#triggers.delete(name);
    }
    this.#newTables.clear();
  }

  #add(trigger: StoredTrigger): void {
    this.#triggers.set(foldCase(trigger.name), {
      ...trigger,
      tables: [foldCase(trigger.table)],
      state: "present",
    });
  }

  #drop(table: string): void {
    this.#newTables.delete(table);
    for (const trigger of this.#triggers.values()) {
      if (trigger.state === "present" && trigger.tables.at(-1) === table) trigger.state = "dropped";
    }
  }

  #rename(from: string, to: string): void {
    this.#newTables.delete(from);
    this.#newTables.add(to);
    for (const { tables } of this.#triggers.values()) if (tables.at(-1) === from) tables.push(to);
  }
}
