/** Plans the SQLite statements that carry out an ALTER TABLE. */
import { REDEFINE_TABLE, RENAME_INDEX } from "../../../../../core/sql_text/schema_statements.ts";
import { MysqlFailure } from "../../failure.ts";
import { quoted } from "../literals.ts";
import { quoteName } from "../../../../../core/sql_text/quote_name.ts";
import { definitionTokens, isSame, partsOf, textOf } from "./definition_tokens.ts";
import { finds, freeName, keyNameOf, nowFor, ownName, timestampTrigger } from "./names.ts";
import { hasMarker } from "./marker.ts";
import { PREFIX_SUFFIX, prefixesOf, prefixIndex } from "./prefix_keys.ts";
import type { NewColumn, NewKey, TableChange } from "./table_change.ts";
import { cannotDrop, noKeyColumn, TableDraft } from "./table_draft.ts";
import { type ColumnText, type ConstraintText, constraintText, tableText } from "./table_text.ts";

/** A table's schema as stored by SQLite. */
export interface TableState {
  readonly name: string;
  readonly sql: string;
  readonly indexes: readonly IndexState[];
  readonly triggers: readonly string[];
}

interface IndexState {
  readonly name: string;
  /** Undefined for an index that is part of the table definition. */
  readonly sql: string | undefined;
  readonly isUnique: boolean;
  /** The indexed columns, with null for an expression. */
  readonly columns: readonly (string | null)[];
}

export interface PlannedStatement {
  readonly sql: string;
  readonly parameters: readonly string[];
  readonly renamesTable?: boolean;
}

/** MySQL applies drops first, then column changes, then new keys, regardless of their order in the statement. */
const ORDER: readonly (readonly TableChange["kind"][])[] = [
  ["drop key", "drop constraint", "drop primary key", "set collation"],
  ["rename key"],
  ["drop column"],
  ["add column", "change column"],
  ["set default", "convert", "set comment"],
  ["add constraint", "add key"],
  ["count from"],
  ["rename table"],
];

const FOREIGN_KEY = /^(?:FOREIGN|REFERENCES)$/;
const CHECK = /^CHECK$/;

/** @param changes must use the current column names, because columns are renamed beforehand */
export function planOf(state: TableState, changes: readonly TableChange[]): readonly PlannedStatement[] {
  const plan = new Plan(state);
  for (const kinds of ORDER) {
    for (const change of changes) if (kinds.includes(change.kind)) plan.apply(change);
  }
  return plan.finish();
}

class Plan {
  readonly #state: TableState;
  readonly #draft: TableDraft;
  #indexes: readonly IndexState[];
  /** The hidden indexes of unique keys on prefixes. */
  #prefixIndexes: readonly IndexState[];
  /** The columns that have ON UPDATE CURRENT_TIMESTAMP. */
  #keepers: readonly string[];
  /** The new foreign keys. MySQL creates an index for every foreign key that has no index yet. */
  readonly #references: ConstraintText[] = [];
  /** The statements to run before and after the table is redefined. */
  readonly #before: PlannedStatement[] = [];
  readonly #after: PlannedStatement[] = [];
  readonly #last: PlannedStatement[] = [];

  constructor(state: TableState) {
    this.#state = state;
    this.#draft = new TableDraft(state.name, tableText(state.sql));
    this.#prefixIndexes = state.indexes.filter(({ name }) => name.endsWith(PREFIX_SUFFIX));
    this.#indexes = state.indexes.filter((index) => !this.#prefixIndexes.includes(index));
    this.#keepers = this.#draft.columns.map(({ name }) => name).filter((name) =>
      state.triggers.some((trigger) => isSame(trigger, ownName(state.name, name)))
    );
  }

  apply(change: TableChange): void {
    const draft = this.#draft;
    switch (change.kind) {
      case "add column":
        if (change.isConditional && draft.find(columnNameOf(change.column)) >= 0) return;
        return this.#settle(draft.add(change.column), change.column);
      case "change column":
        return this.#settle(draft.change(change.name, change.column), change.column);
      case "drop column":
        if (!change.isConditional || draft.find(change.name) >= 0) this.#dropColumn(change.name);
        return;
      case "set default":
        return draft.setDefault(change.name, change.value);
      case "convert":
        return draft.convert(change.collation);
      case "set collation":
        return draft.setCollation(change.collation);
      case "set comment":
        draft.comment = change.comment;
        return;
      case "add key":
        return this.#addKey(change.key, change.isConditional);
      case "drop key":
        if (this.#dropKey(change.name) || change.isConditional) return;
        if (change.name.toUpperCase() !== "PRIMARY") throw cannotDrop(change.name);
        return draft.dropPrimary();
      case "rename key":
        return this.#renameKey(change.name, change.to);
      case "add constraint":
        return this.#constrain(change.text);
      case "drop primary key":
        return draft.dropPrimary();
      case "drop constraint":
        return this.#dropConstraint(change.type, change.name);
      case "rename table":
        return this.#renameTable(change.to);
      case "count from":
        return this.#countFrom(change.next);
      case "rename column":
      case "convert values":
        return;
    }
  }

  #constrain(text: string): void {
    const added = this.#draft.constrain(text);
    if (added.kind === "FOREIGN") this.#references.push(constraintText(text));
  }

  finish(): readonly PlannedStatement[] {
    for (const { name, columns } of this.#references) {
      const keys = [this.#draft.primaryColumns, ...this.#indexes.map((index) => index.columns)];
      if (keys.some((key) => finds(key, columns))) continue;
      const parts = columns.map((column) => ({ column, text: quoteName(column) }));
      const taken = this.#indexes.map((index) => keyNameOf(this.#state.name, index.name));
      const own = name === undefined ? undefined : freeName(name, taken);
      this.#addKey({ isUnique: false, name: own, columns: parts, condition: "" }, false);
    }
    this.#settlePrefixes();
    const definition = this.#draft.finish();
    const own = definition === undefined ? [] : [{ sql: REDEFINE_TABLE, parameters: definition }];
    return [...this.#before, ...own, ...this.#after, ...this.#last];
  }

  /** Creates and drops the hidden indexes that enforce unique prefixes, to match the current keys and columns. */
  #settlePrefixes(): void {
    const { table, columns, constraints } = this.#draft;
    if (!hasMarker(constraints)) return;
    const primary = constraints.find(({ kind }) => kind === "PRIMARY")?.text;
    const keys = [...this.#indexes, { name: ownName(table, "PRIMARY"), sql: primary, isUnique: true }];
    const old = this.#prefixIndexes;
    this.#prefixIndexes = keys.flatMap(({ name, sql, isUnique }) => {
      const prefixes = isUnique && sql !== undefined ? prefixesOf(sql, columns) : undefined;
      if (prefixes === undefined) return [];
      const kept = old.find((index) => index.name === name + PREFIX_SUFFIX && index.sql!.endsWith(prefixes));
      if (kept === undefined) this.#after.push(plain(prefixIndex(table, name, prefixes)));
      return [kept ?? { name: name + PREFIX_SUFFIX, sql: prefixes, isUnique, columns: [] }];
    });
    for (const index of old) {
      if (!this.#prefixIndexes.includes(index)) {
        this.#before.push(plain(`DROP INDEX ${quoteName(index.name)}`));
      }
    }
  }

  /** Applies a column's UNIQUE and ON UPDATE CURRENT_TIMESTAMP attributes. */
  #settle({ name, type }: ColumnText, { updatesTimestamp, isUnique }: NewColumn): void {
    // Schema synchronization tools repeat UNIQUE on every startup, so avoid adding a duplicate index.
    const isThere = this.#indexes.some((index) =>
      index.isUnique && index.columns.length === 1 && isSame(index.columns[0] ?? "", name)
    );
    if (isUnique && !isThere) {
      const columns = [{ column: name, text: quoteName(name) }];
      this.#addKey({ isUnique, name: undefined, columns, condition: "" }, false);
    }
    const didKeep = this.#keepers.some((keeper) => isSame(keeper, name));
    const former = tableText(this.#state.sql).columns.find((column) => isSame(column.name, name));
    // The trigger must be replaced if the column's precision changes.
    if (didKeep && updatesTimestamp && this.#now(former?.type ?? "") === this.#now(type)) return;
    if (didKeep) this.#stopKeeping(name);
    if (!updatesTimestamp) return;
    this.#keepers = [...this.#keepers, name];
    this.#after.push(plain(timestampTrigger(this.#state.name, name, this.#now(type))));
  }

  #now(declared: string): string {
    return nowFor(declared, hasMarker(tableText(this.#state.sql).constraints));
  }

  #stopKeeping(column: string): void {
    this.#keepers = this.#keepers.filter((keeper) => !isSame(keeper, column));
    this.#before.push(plain(`DROP TRIGGER ${quoteName(ownName(this.#state.name, column))}`));
  }

  /** Drops a column and recreates its indexes without it. */
  #dropColumn(name: string): void {
    this.#draft.drop(name);
    if (this.#keepers.some((keeper) => isSame(keeper, name))) this.#stopKeeping(name);
    for (const index of this.#indexes) {
      if (index.sql === undefined || !index.columns.some((column) => isSame(column ?? "", name))) continue;
      this.#before.push(plain(`DROP INDEX ${quoteName(index.name)}`));
      const rest = index.columns.filter((column) => !isSame(column ?? "", name));
      this.#indexes = this.#indexes.flatMap((each) =>
        each !== index
          ? [each]
          : rest.length === 0
          ? []
          : [{ ...each, sql: withoutColumn(index, name), columns: rest }]
      );
      if (rest.length > 0) this.#after.push(plain(withoutColumn(index, name)));
    }
  }

  #keyAt(name: string): IndexState | undefined {
    return this.#indexes.find((index) => isSame(index.name, ownName(this.#state.name, name))) ??
      this.#indexes.find((index) => isSame(index.name, name));
  }

  #addKey({ isUnique, name, columns, condition, note = "" }: NewKey, isConditional: boolean): void {
    const { name: table } = this.#state;
    for (const { column } of columns) {
      if (column !== undefined && this.#draft.find(column) < 0) throw noKeyColumn(column);
    }
    this.#replaceOwnKeys(columns.map(({ column }) => column));
    const taken = this.#indexes.map((index) => keyNameOf(table, index.name));
    const key = name ?? freeName(columns[0]?.column ?? "functional_index", taken);
    if (taken.some((each) => isSame(each, key))) {
      if (isConditional) return;
      throw new MysqlFailure(1061, "42000", `Duplicate key name '${key}'`);
    }
    const index = ownName(table, key);
    const list = columns.map(({ text }) => text).join(", ");
    const sql = `CREATE ${isUnique ? "UNIQUE " : ""}INDEX ${quoteName(index)} ON ${
      quoteName(table)
    } ${note}(${list})${condition}`;
    this.#after.push(plain(sql));
    const names = columns.map(({ column }) => column ?? null);
    this.#indexes = [...this.#indexes, { name: index, sql, isUnique, columns: names }];
  }

  /**
   * Drops an index that was created automatically for a foreign key, if the client adds an index that covers
   * the same columns.
   */
  #replaceOwnKeys(columns: readonly (string | undefined)[]): void {
    for (const { kind, name, columns: own } of this.#draft.constraints) {
      if (kind !== "FOREIGN" || name === undefined || !finds(columns, own)) continue;
      const index = this.#keyAt(name);
      if (index?.columns.length === own.length && finds(index.columns, own) && !index.isUnique) {
        this.#dropKey(name);
      }
    }
  }

  /** @returns whether the key existed */
  #dropKey(name: string): boolean {
    const index = this.#keyAt(name);
    if (index === undefined || index.sql === undefined) return this.#dropUnique(name, index);
    this.#indexes = this.#indexes.filter((each) => each !== index);
    this.#before.push(plain(`DROP INDEX ${quoteName(index.name)}`));
    return true;
  }

  /**
   * Drops a unique key in the table definition. `name` may be its constraint name, its first column, or the
   * name shown to clients.
   */
  #dropUnique(name: string, index: IndexState | undefined): boolean {
    const draft = this.#draft;
    if (draft.release(name, /^UNIQUE$/)) return true;
    const shown = name.replace(/^unique_/, "sqlite_autoindex_");
    const columns = (index ?? this.#indexes.find((each) => isSame(each.name, shown)))?.columns ?? [name];
    const isMeant = (own: readonly string[]): boolean =>
      own.length === columns.length && own.every((column, at) => isSame(column, columns[at] ?? ""));
    const constraint = draft.constraints.find((each) => each.kind === "UNIQUE" && isMeant(each.columns));
    draft.constraints = draft.constraints.filter((each) => each !== constraint);
    const column = draft.columns.find((each) =>
      isMeant([each.name]) && each.parts.some(({ kind }) => kind === "UNIQUE")
    );
    draft.columns = draft.columns.map((each) =>
      each !== column ? each : { ...each, parts: each.parts.filter(({ kind }) => kind !== "UNIQUE") }
    );
    return constraint !== undefined || column !== undefined;
  }

  #renameKey(name: string, to: string): void {
    const { name: table } = this.#state;
    const index = this.#keyAt(name);
    if (index?.sql === undefined) {
      throw new MysqlFailure(1176, "42000", `Key '${name}' doesn't exist in table '${table}'`);
    }
    const other = this.#keyAt(to);
    if (other !== undefined && other !== index) {
      throw new MysqlFailure(1061, "42000", `Duplicate key name '${to}'`);
    }
    const renamed = ownName(table, to);
    this.#before.push({ sql: RENAME_INDEX, parameters: [index.name, renamed] });
    this.#indexes = this.#indexes.map((each) => each === index ? { ...each, name: renamed } : each);
  }

  #dropConstraint(type: string, name: string): void {
    const isAny = type === "CONSTRAINT";
    if (type !== "CHECK" && this.#draft.release(name, FOREIGN_KEY)) return;
    if (type !== "FOREIGN" && this.#draft.release(name, CHECK)) return;
    if (isAny && name.toUpperCase() === "PRIMARY") return this.#draft.dropPrimary();
    // A unique key has this name at present, whereas a foreign key's index only keeps the key's former name.
    const isUniqueKey = isAny && this.#keyAt(name)?.isUnique === true;
    if (!isUniqueKey && type !== "CHECK" && this.#draft.releaseRenamed(name, FOREIGN_KEY)) return;
    if (!isUniqueKey && type !== "FOREIGN" && this.#draft.releaseRenamed(name, CHECK)) return;
    if (isAny && this.#dropKey(name)) return;
    if (type === "FOREIGN") throw cannotDrop(name);
    const what = type === "CHECK" ? "Check constraint" : "Constraint";
    const number = type === "CHECK" ? 3821 : 3940;
    throw new MysqlFailure(
      number,
      "HY000",
      `${what} '${name}' ${isAny ? "does not exist" : "is not found in the table"}.`,
    );
  }

  /** Renames the table, along with the indexes and triggers whose names include the table name. */
  #renameTable(to: string): void {
    const { name } = this.#state;
    if (name === to) return;
    this.#settlePrefixes();
    this.#last.push({
      ...plain(`ALTER TABLE ${quoteName(name)} RENAME TO ${quoteName(to)}`),
      renamesTable: true,
    });
    const keepers = this.#draft.columns.filter((column) =>
      this.#keepers.some((keeper) => isSame(keeper, column.name))
    );
    for (const column of keepers) {
      this.#last.push(
        plain(`DROP TRIGGER ${quoteName(ownName(name, column.name))}`),
        plain(timestampTrigger(to, column.name, this.#now(column.type))),
      );
    }
    for (const index of [...this.#indexes, ...this.#prefixIndexes]) {
      const key = keyNameOf(name, index.name);
      if (index.sql === undefined || key === index.name) continue;
      this.#last.push({ sql: RENAME_INDEX, parameters: [index.name, ownName(to, key)] });
    }
  }

  /**
   * Sets the next AUTO_INCREMENT value, if the table has an AUTO_INCREMENT column. SQLite stores the last
   * assigned value, so this writes `next - 1`, or the highest id if that is greater.
   */
  #countFrom(next: bigint): void {
    const { name } = this.#state;
    if (!this.#draft.counts()) return;
    this.#last.push(
      plain(`DELETE FROM main.sqlite_sequence WHERE name = ${quoted(name)} COLLATE NOCASE`),
      plain(`INSERT INTO main.sqlite_sequence (name, seq)
        SELECT ${quoted(name)}, max(${next - 1n}, coalesce(max(_rowid_), 0)) FROM ${quoteName(name)}`),
    );
  }
}

const plain = (sql: string): PlannedStatement => ({ sql, parameters: [] });

export function columnNameOf({ text }: NewColumn): string {
  return tableText(`CREATE TABLE t (${text})`).columns[0]?.name ?? "";
}

function withoutColumn({ name: index, sql = "", columns, isUnique }: IndexState, name: string): string {
  const tokens = definitionTokens(sql);
  const list = tokens.find(({ inner }) => inner !== undefined)!;
  const rest = partsOf(list.inner!).filter((_, at) => !isSame(columns[at] ?? "", name));
  const texts = rest.map((part) => textOf(sql, part));
  // The statement may have renamed the index, so its stored name is not used.
  const head = `CREATE ${isUnique ? "UNIQUE " : ""}INDEX ${quoteName(index)}`;
  const on = sql.slice(tokens.find(({ word }) => word === "ON")!.start, list.start);
  return `${head} ${on}(${texts.join(", ")})${sql.slice(list.end)}`;
}
