import { NodeError } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import { parseControl } from "./control.ts";
import { type Copy, copyOf } from "./copy_sources.ts";
import { SavepointStack } from "./savepoint_stack.ts";
import { foldCase } from "./sql_tokens.ts";
import {
  afterInsert,
  afterRename,
  afterUpdate,
  type Copies,
  fullCopiesOf,
  isIntact,
  isTable,
  rowCountOf,
  withNewTarget,
  without,
  withTarget,
} from "./table_copies.ts";
import {
  childOf,
  descendantsOf,
  hasKey,
  isOrphan,
  keyText,
  type Reference,
  referencesTo,
  referringTables,
  type Schema,
  shadowTablesOf,
  type TextQuery,
} from "./table_references.ts";
import { tableUsesOf } from "./table_uses.ts";
import { schemaStatementOf } from "./temporary_names.ts";

const FOREIGN_KEY_FAILED = 787;
const IS_PERMANENT = "SELECT '' FROM main.sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE";
const IS_TEMPORARY = "SELECT '' FROM temp.sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE";

/** A dropped table whose referring rows have no parent yet. All names are in lowercase. */
interface Drop {
  readonly name: string;
  /** A JSON array of the `keyText` of the rows that had no parent before the drop. */
  readonly oldOrphans: string;
  /** The tables that have received all of its rows. */
  readonly holders: readonly string[];
}

/** It is immutable, so that a rollback can restore it. */
export interface DropState {
  readonly copies: Copies;
  readonly drops: readonly Drop[];
  /** The tables whose rows a drop has kept, although SQLite could have deleted them. */
  readonly kept: readonly string[];
}

const NO_DROPS: DropState = { copies: new Map(), drops: [], kept: [] };

/** What a statement did. */
export interface StatementEffects {
  /** The value of `changes()`. */
  readonly changes: number;
  /** The tables that its triggers and foreign key actions may have changed. */
  readonly others?: readonly string[];
}

/**
 * Ensures that DROP TABLE changes no other table. A referenced table is dropped with foreign keys off. Its transaction
 * then fails unless the referring rows are removed too, or a full copy takes the table's name and has their keys.
 */
export class DroppedParents {
  state: DropState = NO_DROPS;
  readonly #query: TextQuery;
  #savepoints: SavepointStack<DropState> | undefined;
  /** The state if the running statement succeeds, before its rows are counted. */
  #next: DropState = NO_DROPS;
  #copy: Copy | undefined;

  constructor(query: TextQuery) {
    this.#query = query;
  }

  /** While this is true, only copies and schema changes need to pass through this object. */
  get isIdle(): boolean {
    return this.state.copies.size === 0 && this.state.drops.length === 0;
  }

  /** Call this between transactions. */
  reset(): void {
    this.state = NO_DROPS;
    this.#savepoints = undefined;
  }

  /** Call this after a savepoint or transaction statement has succeeded. */
  noteControl(sql: string): void {
    const control = parseControl(sql);
    if (control === undefined) return;
    const saved = (this.#savepoints ??= new SavepointStack()).note(control, this.state);
    const action = control.kind === "savepoint" ? control.action : control.kind;
    if (action === "rollback") this.state = saved ?? NO_DROPS;
  }

  /**
   * @param areOn whether foreign keys are on
   * @param isAlone whether the statement is a whole transaction
   * @returns whether the statement is a DROP TABLE that must run with foreign keys off
   * @throws NodeError
   */
  beforeWrite(sql: string, areOn: boolean, isAlone = false): boolean {
    this.#next = this.state;
    this.#copy = isAlone ? undefined : copyOf(sql);
    const { verb, type, schema, name, other } = schemaStatementOf(sql) ?? {};
    if (type === "table" && name !== undefined) {
      if (verb === "drop") return this.#beforeDrop(name, schema, areOn, isAlone);
      if (verb === "create") this.#beforeCreate(name, schema);
      else if (other !== undefined) this.#beforeRename(name, schema, other.name);
    } else if (this.#copy !== undefined) {
      this.#requireNoRepeat(this.#copy);
      this.#setCopies(withTarget(this.state.copies, this.#query, this.#copy.into));
    }
    return false;
  }

  /** Call this if the statement of the last `beforeWrite` succeeded. */
  afterWrite(sql: string, effectsOf: () => StatementEffects): void {
    const copy = this.#copy;
    const changesSchema = schemaStatementOf(sql) !== undefined;
    if (!changesSchema && this.#next.copies.size > 0) this.#noteRows(sql, effectsOf());
    else if (copy !== undefined && changesSchema) {
      const copies = withNewTarget(this.#next.copies, copy.into);
      this.#setCopies(afterInsert(copies, copy.into, rowCountOf(this.#query, copy.into), copy));
    }
    this.state = this.#next;
    if (this.state.drops.length === 0 || (copy === undefined && !changesSchema)) return;
    // Once a table is rebuilt, its foreign keys protect it again, and later statements may change its rows.
    const drops = this.state.drops.map((drop) =>
      copy === undefined ? drop : this.#withCopiesOf(drop, copy.sources)
    );
    this.state = { ...this.state, drops: drops.filter((drop) => this.#problemWith(drop) !== undefined) };
  }

  /** @throws NodeError */
  beforeCommit(): void {
    for (const drop of this.state.drops) {
      const error = this.#problemWith(drop);
      if (error !== undefined) throw error;
    }
  }

  #beforeDrop(name: string, schema: string | undefined, areOn: boolean, isAlone: boolean): boolean {
    const { copies, drops } = this.state;
    const place = this.#isPermanent(name, schema) ? "main" : "temp";
    const exists = areOn && this.#query(place === "main" ? IS_PERMANENT : IS_TEMPORARY, [name]).length > 0;
    const referring = exists ? referringTables(this.#query, name, place) : [];
    const other = referring.find((table) => foldCase(table) !== name);
    if (exists) this.#requireUnreferencedShadows(name, place);
    if (other !== undefined && place === "temp") {
      throw failure(name, `rows of ${other} refer to it; drop ${other} or DELETE its rows first`);
    }
    if (other !== undefined && !drops.some((drop) => drop.name === name)) {
      const drop: Drop = { name, oldOrphans: this.#orphansOf(name), holders: [] };
      const child = this.#findChild(drop, hasKey);
      if (child !== undefined && isAlone) throw stillReferenced(name, child);
      if (child !== undefined) {
        const holders = fullCopiesOf(copies, this.#query, name);
        const kept = [...this.state.kept, ...descendantsOf(this.#query, name)];
        this.#next = { copies, kept, drops: [...drops, this.#withCopiesOf({ ...drop, holders }, holders)] };
      }
    }
    this.#setCopies(without(copies, name));
    // A cascade within the table would fire its triggers, which can change other tables.
    return referring.length > 0;
  }

  /** A virtual table drops its shadow tables itself, and a copy cannot take their names. */
  #requireUnreferencedShadows(name: string, schema: Schema): void {
    for (const shadow of shadowTablesOf(this.#query, name, schema)) {
      const [child] = referringTables(this.#query, shadow, schema);
      if (child === undefined) continue;
      throw failure(name, `rows of ${child} refer to its shadow table ${shadow}; DELETE those rows first`);
    }
  }

  #beforeCreate(name: string, schema: string | undefined): void {
    if (this.isIdle && this.#copy === undefined) return;
    const isTaken = this.#query(schema === "temp" ? IS_TEMPORARY : IS_PERMANENT, [name]).length > 0;
    // CREATE TABLE IF NOT EXISTS then does nothing.
    if (isTaken) {
      this.#copy = undefined;
      return;
    }
    if (schema !== "temp") this.#requireCopy(name);
    this.#setCopies(without(this.state.copies, name));
    if (isTable(this.#query, name)) this.#copy = undefined;
  }

  #beforeRename(from: string, schema: string | undefined, to: string): void {
    if (this.isIdle) return;
    const isPermanent = this.#isPermanent(from, schema);
    if (isPermanent) this.#requireCopy(to);
    if (!isTable(this.#query, from)) return this.#setCopies(without(without(this.state.copies, from), to));
    // SQLite updates the references to a renamed table.
    const drops = this.state.drops.map((drop) => ({
      ...drop,
      name: isPermanent && drop.name === from ? to : drop.name,
      holders: drop.holders.filter((each) => each !== to).map((each) => each === from ? to : each),
    }));
    this.#next = { ...this.state, copies: afterRename(this.state.copies, from, to), drops };
  }

  #isPermanent(name: string, schema: string | undefined): boolean {
    return schema === undefined ? this.#query(IS_TEMPORARY, [name]).length === 0 : schema !== "temp";
  }

  /** Fails early if a table takes the name of a dropped one whose rows are gone. */
  #requireCopy(name: string): void {
    const drop = this.state.drops.find((each) => each.name === name && each.holders.length === 0);
    const child = drop && this.#findChild(drop, hasKey);
    if (child !== undefined) throw stillReferenced(name, child);
  }

  /** Some migrations expect the cascade, and therefore save the referring rows and insert them again. */
  #requireNoRepeat({ into, sources }: Copy): void {
    const { copies, kept } = this.state;
    if (!kept.includes(into) || !sources.some((source) => copies.get(source)?.fills.has(into))) return;
    if (rowCountOf(this.#query, into, 1) === 0) return;
    throw new NodeError(
      "statement_refused",
      `Cannot copy the rows of ${into} back: DROP TABLE kept them, so they would be duplicated; remove this statement`,
    );
  }

  #noteRows(sql: string, { changes, others = [] }: StatementEffects): void {
    let { copies } = this.#next;
    for (const { action, name } of changes === 0 ? [] : tableUsesOf(sql)) {
      if (action === "read") continue;
      if (action === "insert") copies = afterInsert(copies, name, changes, this.#copy);
      else copies = action === "update" ? afterUpdate(copies, name) : without(copies, name);
      break;
    }
    this.#setCopies(others.map(foldCase).reduce(without, copies));
  }

  #setCopies(copies: Copies): void {
    const drops = this.#next.drops.map((drop) => (
      { ...drop, holders: drop.holders.filter((table) => copies.has(table)) }
    ));
    this.#next = { ...this.#next, copies, drops };
  }

  /** Adds the full copies of those `tables` that are holders, and their copies in turn. */
  #withCopiesOf(drop: Drop, tables: readonly string[]): Drop {
    const { copies } = this.state;
    const found = new Set(tables.filter((table) => drop.holders.includes(table)));
    for (const table of found) {
      if (!isIntact(copies, this.#query, table)) continue;
      for (const copy of fullCopiesOf(copies, this.#query, table)) found.add(copy);
    }
    return { ...drop, holders: [...new Set([...drop.holders, ...found])] };
  }

  #problemWith(drop: Drop): NodeError | undefined {
    const { name, holders } = drop;
    const isBack = holders.includes(name) && isIntact(this.state.copies, this.#query, name);
    const child = this.#findChild(drop, isBack ? isOrphan : hasKey);
    if (child === undefined) return undefined;
    if (!isBack) return stillReferenced(name, child);
    return failure(
      name,
      `rows of ${child} refer to keys that the new ${name} lacks; copy the keys unchanged, or update those rows`,
    );
  }

  /** Returns a table with a row that had a parent before the drop, and that meets the condition. */
  #findChild({ name, oldOrphans }: Drop, conditionOf: (reference: Reference) => string): string | undefined {
    return referencesTo(this.#query, name).find((reference) => {
      if (conditionOf === hasKey && foldCase(reference.child) === name) return false;
      const isNew = `${keyText(reference)} NOT IN (SELECT value FROM json_each(?))`;
      const sql = `SELECT '' FROM ${childOf(reference)} WHERE ${conditionOf(reference)} AND ${isNew} LIMIT 1`;
      return this.#query(sql, [oldOrphans]).length > 0;
    })?.child;
  }

  #orphansOf(table: string): string {
    const limit = { name: "foreign_key_violations", value: LIMITS.foreignKeyViolationsMax };
    const keys = referencesTo(this.#query, table).flatMap((reference) =>
      this.#query(
        `SELECT DISTINCT ${keyText(reference)} FROM ${childOf(reference)}
          WHERE ${isOrphan(reference)} LIMIT ${limit.value + 1}`,
        [],
      ).flat()
    );
    if (keys.length <= limit.value) return JSON.stringify(keys);
    throw new NodeError(
      "constraint_failed",
      `Cannot drop the table ${table}: more than ${limit.value} values refer to rows that it lacks; ` +
        "repair them first (PRAGMA foreign_key_check lists them)",
      { limit, sqlite_code: FOREIGN_KEY_FAILED },
    );
  }
}

function stillReferenced(table: string, child: string): NodeError {
  return failure(
    table,
    `rows of ${child} refer to it. To keep them, put the statements that copy all of its rows, drop it and replace it ` +
      "in one transaction or batch, and do not rename it first. Otherwise, DELETE its rows first",
  );
}

function failure(table: string, reason: string): NodeError {
  const message = `Cannot drop the table ${table}: FOREIGN KEY constraint failed: ${reason}`;
  return new NodeError("constraint_failed", message, { sqlite_code: FOREIGN_KEY_FAILED });
}
