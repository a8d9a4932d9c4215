/** A mutable copy of a table's columns and constraints, to which ALTER TABLE applies its changes. */
import type { ColumnSource } from "../../../../../core/sql_text/schema_statements.ts";
import { tokensOf, unquote } from "../../../../../core/sql_text/sql_tokens.ts";
import { MysqlFailure, syntaxFailure } from "../../failure.ts";
import { quoteName } from "../../../../../core/sql_text/quote_name.ts";
import { isSame, withoutTable } from "./definition_tokens.ts";
import { fillOf, isOfType } from "./implied_values.ts";
import { collateClause, collationOfColumn, type DeclaredCollation, isText } from "./collations.ts";
import { hasMarker, isHidden, markedCollation, markersOf } from "./marker.ts";
import { withNames } from "./names.ts";
import type { NewColumn } from "./table_change.ts";
import {
  allParts,
  type ColumnText,
  columnText,
  type ConstraintText,
  constraintText,
  definitionOf,
  type Part,
  type TableText,
} from "./table_text.ts";

const COUNTS = "PRIMARY KEY AUTOINCREMENT";
const isCounter = ({ parts }: ColumnText): boolean =>
  parts.some(({ kind, text }) => kind === "PRIMARY" && /AUTOINCREMENT/i.test(text));
const isPrimary = ({ kind }: Part): boolean => kind === "PRIMARY";
const NOT_NULL: Part = { kind: "NOT", name: undefined, text: "NOT NULL" };

export class TableDraft {
  readonly table: string;
  columns: ColumnText[];
  constraints: ConstraintText[];
  comment: string | undefined;
  readonly #options: string;
  readonly #before: string;
  readonly #hadCounter: boolean;
  /** The source of each column's values when the table is rebuilt, keyed by lowercase column name. */
  readonly #sources = new Map<string, ColumnSource>();
  /** The AUTO_INCREMENT column and its key clause, saved when DROP PRIMARY KEY removes the clause. */
  #counter: readonly [column: string, key: Part] | undefined;

  constructor(table: string, text: TableText) {
    this.table = table;
    const named = withNames(table, text);
    this.columns = [...named.columns];
    this.constraints = [...named.constraints];
    this.comment = named.comment;
    this.#options = named.options;
    this.#before = definitionOf(named);
    this.#hadCounter = this.columns.some(isCounter);
    for (const { name, parts } of this.columns) {
      const isGenerated = parts.some(({ kind }) => kind === "GENERATED");
      if (!isGenerated) this.#sources.set(name.toLowerCase(), [name, name]);
    }
  }

  find(name: string): number {
    return this.columns.findIndex((column) => isSame(column.name, name));
  }

  #index(name: string): number {
    const at = this.find(name);
    if (at >= 0) return at;
    throw unknownColumn(name, this.table);
  }

  add({ text, behind, isCollated }: NewColumn): ColumnText {
    const own = columnText(text);
    for (const part of own.parts) this.#vacateName(part, [own.name]);
    const column = isCollated ? own : collated(own, this.#collation);
    if (this.find(column.name) >= 0) {
      throw new MysqlFailure(1060, "42S21", `Duplicate column name '${column.name}'`);
    }
    if (column.parts.some(isPrimary) && this.hasPrimary) throw twoPrimaryKeys();
    this.#place(column, behind, this.columns.length);
    const value = fillOf(column);
    if (value !== undefined) this.#sources.set(column.name.toLowerCase(), [column.name, null, value]);
    return column;
  }

  /** Replaces a column's definition. As in MySQL, the column keeps its keys and foreign keys. */
  change(name: string, { text, behind, isCollated }: NewColumn): ColumnText {
    const at = this.#index(name);
    const own = columnText(text);
    for (const part of own.parts) this.#vacateName(part, [own.name]);
    const old = this.columns[at]!;
    const collation = isText(old) && !hasMarker(this.constraints) ? collationOfColumn(old) : this.#collation;
    const column = isCollated ? own : collated(own, collation);
    const isKey = column.parts.some(isPrimary);
    const isSole = this.constraints.some((each) =>
      isPrimary(each) && each.columns.length === 1 && isSame(each.columns[0]!, name)
    );
    if (isKey && !isCounter(column) && this.hasPrimary && !isSole && !old.parts.some(isPrimary)) {
      throw twoPrimaryKeys();
    }
    const kept = old.parts.filter((part) =>
      /^(?:PRIMARY|UNIQUE|REFERENCES|CHECK)$/.test(part.kind) && !(part.kind === "PRIMARY" && isKey) &&
      !isOfType(old, part)
    ).map((part) => isPrimary(part) ? { ...part, text: "PRIMARY KEY" } : part);
    const isNeeded = this.primaryColumns.some((key) => isSame(key, name)) &&
      !column.parts.some(({ kind }) => kind === "NOT") && !isCounter(column);
    const next = { ...column, parts: [...column.parts, ...isNeeded ? [NOT_NULL] : [], ...kept] };
    this.columns.splice(at, 1);
    this.#place(next, behind, at);
    const isGenerated = column.parts.some(({ kind }) => kind === "GENERATED");
    if (isGenerated) this.#sources.delete(name.toLowerCase());
    else this.#sources.set(name.toLowerCase(), [column.name, old.name]);
    return next;
  }

  /** The table's default collation. An unmarked table does not record one, so it is inferred from the text columns. */
  get #collation(): DeclaredCollation {
    if (hasMarker(this.constraints)) return markedCollation((marker) => hasMarker(this.constraints, marker));
    const all = this.columns.filter(isText).map(collationOfColumn);
    return all.find((each) => each !== "binary") ?? all[0] ?? "unicode";
  }

  setCollation(collation: DeclaredCollation): void {
    if (!hasMarker(this.constraints) || collation === this.#collation) return;
    this.constraints = [...this.constraints.filter(({ name }) => !isHidden(name)), ...markersOf(collation)];
  }

  convert(collation: DeclaredCollation): void {
    this.setCollation(collation);
    this.columns = this.columns.map((column) => collated(column, collation));
  }

  #place(column: ColumnText, behind: string | null | undefined, otherwise: number): void {
    const at = behind === undefined ? otherwise : behind === null ? 0 : this.#index(behind) + 1;
    this.columns.splice(at, 0, column);
    for (const [place, part] of column.parts.entries()) {
      if (isOfType(column, part)) continue;
      this.columns[at] = { ...column, parts: this.columns[at]!.parts.with(place, this.#withName(part)) };
    }
  }

  drop(name: string): void {
    const at = this.find(name);
    if (at < 0) throw cannotDrop(name);
    const user = this.constraints.find(({ kind, columns }) =>
      kind === "FOREIGN" && columns.some((column) => isSame(column, name))
    );
    if (user !== undefined) {
      throw new MysqlFailure(
        1828,
        "HY000",
        `Cannot drop column '${name}': needed in a foreign key constraint '${user.name}'`,
      );
    }
    this.columns.splice(at, 1);
    this.#sources.delete(name.toLowerCase());
    this.constraints = this.constraints.flatMap((each) => {
      if (!each.columns.some((column) => isSame(column, name))) return [each];
      const rest = each.columns.filter((column) => !isSame(column, name));
      return rest.length === 0 ? [] : [keyOf(each, rest)];
    });
  }

  setDefault(name: string, value: string | undefined): void {
    const at = this.#index(name);
    const column = this.columns[at]!;
    const parts = column.parts.filter(({ kind }) => kind !== "DEFAULT");
    const own: Part[] = value === undefined ? [] : [{ kind: "DEFAULT", name: undefined, text: value }];
    this.columns[at] = { ...column, parts: [...parts, ...own] };
  }

  /**
   * Returns whether the table generates ids. If the table has a plain INTEGER PRIMARY KEY (created by SQLite
   * or an older walraft), this method also adds AUTOINCREMENT, so that the ids of deleted rows are not
   * reused.
   */
  counts(): boolean {
    if (this.columns.some(isCounter)) return true;
    const at = this.columns.findIndex(({ type, parts }) => /^INTEGER$/i.test(type) && parts.some(isPrimary));
    if (at < 0) return false;
    const column = this.columns[at]!;
    const parts = column.parts.map((part) => isPrimary(part) ? { ...part, text: COUNTS } : part);
    this.columns[at] = { ...column, parts };
    return true;
  }

  get hasPrimary(): boolean {
    return this.primaryColumns.length > 0;
  }

  get primaryColumns(): readonly string[] {
    return [
      ...this.columns.filter(({ parts }) => parts.some(isPrimary)).map(({ name }) => name),
      ...this.constraints.filter(isPrimary).flatMap(({ columns }) => columns),
    ];
  }

  dropPrimary(): void {
    if (!this.hasPrimary) throw cannotDrop("PRIMARY");
    const counter = this.columns.find(isCounter);
    if (counter !== undefined) this.#counter = [counter.name, counter.parts.find(isPrimary)!];
    this.constraints = this.constraints.filter((each) => !isPrimary(each));
    this.columns = this.columns.map((column) => ({
      ...column,
      parts: column.parts.filter((part) => !isPrimary(part)),
    }));
  }

  /** @param text the constraint as written in CREATE TABLE */
  constrain(text: string): ConstraintText {
    const added = constraintText(text);
    if (isHidden(added.name)) throw syntaxFailure(`The constraint name '${added.name}' is reserved`);
    for (const name of added.columns) {
      if (this.find(name) < 0) throw noKeyColumn(name);
    }
    if (isPrimary(added)) {
      // A column that just became AUTO_INCREMENT has a key clause only because SQLite requires one.
      const isImplied = !this.#hadCounter && !this.constraints.some(isPrimary) &&
        this.columns.every((column) => isCounter(column) || !column.parts.some(isPrimary));
      if (this.hasPrimary && !isImplied) throw twoPrimaryKeys();
      for (const name of added.columns) this.#fill(name);
    }
    this.#vacateName(added, added.columns);
    const isTaken = this.#named.some(({ kind, name }) =>
      kind === added.kind && name !== undefined && added.name !== undefined && isSame(name, added.name)
    );
    if (isTaken) {
      const number = added.kind === "FOREIGN" ? 1826 : 3822;
      throw new MysqlFailure(number, "HY000", `Duplicate constraint name '${added.name}'`);
    }
    this.constraints = [...this.constraints, this.#withName(added)];
    return this.constraints.at(-1)!;
  }

  /**
   * Frees a new constraint's name if a different constraint has it only because the table was renamed. That one gets
   * its original name back.
   */
  #vacateName(added: Part, columns: readonly string[]): void {
    const { name } = added;
    if (name === undefined) return;
    const vacated = <T extends Part>(part: T, own: readonly string[]): T => {
      const { kind, formerNames: all = [] } = part;
      if (all.length === 0 || (kind === "CHECK") !== (added.kind === "CHECK")) return part;
      const formerNames = all.filter((each) => !isSame(each, name));
      if (!isSame(part.name!, name)) return { ...part, formerNames };
      if (meaningOf(part, own) === meaningOf(added, columns)) return part;
      return { ...part, formerNames, name: all[0] };
    };
    this.constraints = this.constraints.map((each) => vacated(each, each.columns));
    this.columns = this.columns.map((column) => ({
      ...column,
      parts: column.parts.map((part) => vacated(part, [column.name])),
    }));
  }

  /** Names a new check or foreign key. As in MySQL, its number follows the highest one in use. */
  #withName<T extends Part>(part: T): T {
    const kind = part.kind === "CHECK" ? "chk" : part.kind === "FOREIGN" ? "ibfk" : undefined;
    if (kind === undefined || part.name !== undefined) return part;
    const pattern = new RegExp(`_${kind}_(\\d{1,9})$`, "i");
    const last = this.#named.reduce(
      (max, { name = "" }) => Math.max(max, Number(pattern.exec(name)?.[1] ?? 0)),
      0,
    );
    return { ...part, name: `${this.table}_${kind}_${last + 1}` };
  }

  /** Makes a primary key column NOT NULL. */
  #fill(name: string): void {
    const at = this.#index(name);
    const column = this.columns[at]!;
    if (column.parts.some(({ kind }) => kind === "NOT")) return;
    const parts = column.parts.filter(({ kind, name, text }) =>
      (kind !== "NULL" || name !== undefined) && !/^DEFAULT\s+NULL$/i.test(text)
    );
    this.columns[at] = { ...column, parts: [...parts, NOT_NULL] };
  }

  get #named(): readonly Part[] {
    return allParts(this);
  }

  /** Drops the named constraint if its kind matches `kinds`, and returns whether it existed. */
  release(name: string, kinds: RegExp): boolean {
    const isMeant = (part: Part): boolean =>
      kinds.test(part.kind) && part.name !== undefined && isSame(part.name, name);
    if (isHidden(name) || !this.#named.some(isMeant)) return false;
    this.constraints = this.constraints.filter((each) => !isMeant(each));
    this.columns = this.columns.map((column) => ({
      ...column,
      parts: column.parts.filter((part) => !isMeant(part)),
    }));
    return true;
  }

  /** Like `release`, for the only constraint that had this name before the table was renamed. */
  releaseRenamed(name: string, kinds: RegExp): boolean {
    const found = this.#named.filter(({ kind, formerNames = [] }) =>
      kinds.test(kind) && formerNames.some((each) => isSame(each, name))
    );
    return found.length === 1 && this.release(found[0]!.name!, kinds);
  }

  /** @returns the parameters of REDEFINE_TABLE, or undefined if nothing changed */
  finish(): readonly [table: string, definition: string, sources: string] | undefined {
    if (this.columns.length === 0) {
      throw new MysqlFailure(1090, "42000", "You can't delete all columns with ALTER TABLE; use DROP TABLE");
    }
    this.#settleCounter();
    const { columns, constraints, comment } = this;
    const text = definitionOf(
      withNames(this.table, { columns, constraints, comment, options: this.#options }),
    );
    if (text === this.#before) return undefined;
    return [this.table, withoutTable(text, this.table), JSON.stringify([...this.#sources.values()])];
  }

  /**
   * SQLite requires the AUTO_INCREMENT column to be the primary key, so any other primary key becomes a
   * unique key.
   */
  #settleCounter(): void {
    const [former, key] = this.#counter ?? [];
    if (former !== undefined && this.find(former) >= 0 && !this.columns.some(isCounter)) {
      if (!this.hasPrimary) {
        throw new MysqlFailure(
          1075,
          "42000",
          "Incorrect table definition; there can be only one auto column and it must be defined as a key",
        );
      }
      const at = this.find(former);
      const column = this.columns[at]!;
      this.columns[at] = { ...column, parts: [key!, ...column.parts] };
    }
    const counter = this.columns.find(isCounter);
    if (counter === undefined) return;
    this.constraints = this.constraints.flatMap((each) => {
      if (!isPrimary(each)) return [each];
      if (each.columns.length === 1 && isSame(each.columns[0]!, counter.name)) return [];
      return [keyOf({ ...each, kind: "UNIQUE" }, each.columns)];
    });
    this.columns = this.columns.map((column) => {
      if (column === counter) return column;
      const parts = column.parts.map((part) =>
        isPrimary(part) ? { ...part, kind: "UNIQUE" as const, text: "UNIQUE" } : part
      );
      return { ...column, parts };
    });
  }
}

/** Returns a string that is equal for two spellings of one check or foreign key. */
function meaningOf({ kind, text }: Part, columns: readonly string[]): string {
  const words = [...tokensOf(text)].map(({ text }) =>
    text.startsWith("'") ? text : unquote(text).toLowerCase()
  );
  if (kind === "CHECK") return words.join(" ");
  const [target, ...actions] = words.slice(words.indexOf("references")).join(" ").split(" on ");
  const effective = actions.filter((action) => !/ (?:no action|restrict)$/.test(action)).sort();
  return [columns.join().toLowerCase(), target, ...effective].join(" on ");
}

function collated(column: ColumnText, collation: DeclaredCollation): ColumnText {
  if (!isText(column) || collationOfColumn(column) === collation) return column;
  const parts = column.parts.filter(({ kind }) => kind !== "COLLATE");
  const own: Part[] = collation === "binary"
    ? []
    : [{ kind: "COLLATE", name: undefined, text: collateClause(collation) }];
  return { ...column, parts: [...parts, ...own] };
}

function keyOf(constraint: ConstraintText, columns: readonly string[]): ConstraintText {
  if (constraint.kind !== "PRIMARY" && constraint.kind !== "UNIQUE") {
    throw syntaxFailure(`Cannot change the columns of ${constraint.text}`);
  }
  const start = constraint.kind === "PRIMARY" ? "PRIMARY KEY" : "UNIQUE";
  return { ...constraint, columns, text: `${start} (${columns.map(quoteName).join(", ")})` };
}

export function unknownColumn(name: string, table: string): MysqlFailure {
  return new MysqlFailure(1054, "42S22", `Unknown column '${name}' in '${table}'`);
}

export function cannotDrop(name: string): MysqlFailure {
  return new MysqlFailure(1091, "42000", `Can't DROP '${name}'; check that column/key exists`);
}

export function noKeyColumn(name: string): MysqlFailure {
  return new MysqlFailure(1072, "42000", `Key column '${name}' doesn't exist in table`);
}

function twoPrimaryKeys(): MysqlFailure {
  return new MysqlFailure(1068, "42000", "Multiple primary key defined");
}
