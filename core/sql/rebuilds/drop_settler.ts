import { NodeError } from "../../base/errors.ts";
import { type DroppedParent, foundSourceOf, type Outcome, outcomeOf } from "./evidence/dropped_parent.ts";
import type { Lineage } from "./evidence/lineage.ts";
import { keyOf, nameOf, type TableCatalog, type TableKey } from "./evidence/table_catalog.ts";
import { foldCase } from "../../sql_text/sql_tokens.ts";
import { findReferringTable, type Reference, referencesTo } from "../../sql_text/table_references.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import type { RowAccess } from "../policy/statement_policy.ts";
import type { DropActions, RemovedRows } from "./drop_actions.ts";
import type { DropEffect } from "./drop_effects.ts";

const FOREIGN_KEY_FAILED = 787;
const USED_ROWS = "a statement after the DROP TABLE used referring rows that its ON DELETE actions change";
/** Stands for a table that the statement creates. */
const NEW_TABLE: TableKey = "new";

/** A DROP TABLE that ran without its foreign key actions. */
export interface PostponedDrop extends DroppedParent {
  /** Creates an empty table that foreign keys can refer to in place of the dropped one. */
  readonly standInSql: string;
  /** The referring tables, the tables that refer to those, and so on. */
  readonly affected: ReadonlySet<string>;
  /**
   * - `open`: the outcome is not known yet.
   * - `kept`: the table is back, so only the rows whose parent it lacks will get their action.
   * - `superseded`: it was back, and has since been dropped again, or been changed while no row lacked its parent.
   * - `acted`: a statement needed the actions to have run.
   */
  readonly phase: "open" | "kept" | "superseded" | "acted";
  /** The referring tables that statements have read values from, which may since be in any of the others. */
  readonly read: ReadonlySet<string>;
  /** The referring tables on which a result or an unrelated table may depend. The actions must not change them. */
  readonly seen: ReadonlySet<string>;
  /** Whether referring rows were inserted or changed while the outcome was open. */
  readonly isWritten?: boolean;
  /** Whether rows from the old table may have been overwritten before the rebuild was complete. */
  readonly isOverwritten?: boolean;
  readonly removed?: readonly RemovedRows[];
}

interface Use {
  readonly readsRows: boolean;
  /** The referring tables that it reads, except for the foreign keys of a plain DELETE. */
  readonly sources: readonly string[];
  /** Whether it passes what it has read to the client or to an unrelated table. */
  readonly leaksRows: boolean;
  readonly readsCopy: boolean;
}

const NO_USE: Use = { readsRows: false, sources: [], leaksRows: false, readsCopy: false };

/** Settles the foreign key actions of postponed drops, as `README.md` describes. */
export class DropSettler {
  readonly #catalog: TableCatalog;
  readonly #actions: DropActions;

  constructor(catalog: TableCatalog, actions: DropActions) {
    this.#catalog = catalog;
    this.#actions = actions;
  }

  /**
   * Prepares the referring rows for a statement.
   * @param dropped if the statement drops a table: the one that has taken the name, or another parent of those rows
   * @returns the drop's state if the statement runs
   * @throws NodeError, SqliteError
   */
  beforeStatement(
    drop: PostponedDrop,
    compiled: CompiledStatement,
    lineage: () => Lineage,
    dropped?: "successor" | "other_parent",
  ): PostponedDrop {
    if (drop.phase === "acted" || drop.phase === "superseded") return drop;
    if (drop.hasNewKeys && compiled.facts.changedTables.some((table) => foldCase(table) === drop.name)) {
      // The statement may add an old key, which matters as long as any row still refers to one.
      if (this.#isComplete(drop, lineage(), "unrelated")) {
        return { ...drop, phase: "superseded", seen: new Set() };
      }
      drop = { ...drop, hasNewKeys: false };
    }
    if (dropped === "successor" || overwritesCopy(drop, compiled, lineage)) {
      // A complete rebuild changes no referring row, so this statement runs as if there were no drop.
      if (this.#isComplete(drop, lineage(), "rebuilt")) {
        return { ...drop, phase: "superseded", seen: new Set() };
      }
      drop = { ...drop, isOverwritten: true };
    }
    const own = writesTo(drop, compiled);
    const inserts = own.some(({ event }) => event === "INSERT");
    const { readsRows, sources, leaksRows, readsCopy } =
      drop.phase === "kept" && drop.affected.isSubsetOf(drop.seen)
        ? NO_USE
        : this.#useOf(drop, compiled, lineage);
    if (readsCopy) drop = { ...drop, wasCopyRead: true };
    if (own.length === 0 && !readsRows && dropped === undefined) return drop;
    const outcome = drop.phase === "kept" ? "rebuilt" : outcomeOf(drop, this.#catalog, lineage());
    if (outcome === "unclear") this.#requireNoHeirs(drop, lineage());
    // A script that does not read like a rebuild probably expects the actions, above all if it inserts those rows.
    const staysOpen = outcome === "rebuilt"
      ? drop.looksRebuilt || !inserts
      : drop.looksRebuilt && outcome !== "replaced";
    if (!staysOpen && this.#actions.canRun) {
      let removed: readonly RemovedRows[] = [];
      this.#actions.atomically(() => removed = this.#act(drop, lineage(), "early"));
      return { ...drop, phase: "acted", removed };
    }
    const read = drop.read.union(new Set(sources));
    drop = { ...drop, read, seen: leaksRows ? read : drop.seen };
    if (outcome === "rebuilt") {
      return { ...drop, phase: dropped === "successor" ? "superseded" : "kept" };
    }
    return {
      ...drop,
      // `#requireNoHeirs` has compared all referenced keys, before any reference was changed.
      hasNewKeys: drop.hasNewKeys === true || outcome === "unclear",
      isWritten: drop.isWritten === true || own.some(({ event }) => event !== "DELETE"),
    };
  }

  /**
   * Runs the actions that the outcome calls for, except those for the parents that a rebuilt table lacks.
   * @throws NodeError, SqliteError
   */
  settle(drop: PostponedDrop, lineage: Lineage): void {
    const outcome = this.#outcomeOf(drop, lineage);
    const wantsRows = outcome === "rebuilt" || (outcome === "missing" && drop.wasCopied);
    if (drop.phase === "acted") {
      const lost = wantsRows || outcome === "unclear"
        ? drop.removed?.find((rows) => !this.#actions.areBack(rows, outcome === "missing"))
        : undefined;
      if (lost !== undefined) {
        throw failure(drop, `a statement needed the rows of ${lost.child} before its outcome was known`);
      }
      return;
    }
    // `RebuiltParents` applies the actions for the missing parents, or fails if the whole table is missing. With
    // new keys, every row lacks its parent unless the script has changed its reference.
    if (wantsRows || ((outcome === "unrelated" || outcome === "empty") && drop.looksRebuilt)) return;
    if (outcome === "unclear" || drop.phase === "kept") this.#requireNoHeirs(drop, lineage);
    this.#act(drop, lineage, "commit");
  }

  #act(drop: PostponedDrop, lineage: Lineage, when: "early" | "commit"): RemovedRows[] {
    const removed = this.#actions.run(drop, this.#referencesOf(drop, lineage), when === "early");
    if (removed.length > 0 && (drop.seen.size > 0 || drop.isWritten)) throw failure(drop, USED_ROWS);
    return removed;
  }

  /** Whether later statements could still change what happens to the referring rows. */
  isUndecided(drop: PostponedDrop, lineage: Lineage): boolean {
    const outcome = this.#outcomeOf(drop, lineage);
    if (outcome === "rebuilt" || outcome === "replaced" || (outcome === "unrelated" && !drop.wasCopied)) {
      return false;
    }
    return (drop.removed?.length ?? 0) > 0 ||
      this.#referencesOf(drop, lineage).some((reference) => this.#actions.countRows(drop, reference) > 0);
  }

  /** @throws NodeError if the actions changed a table that a statement has seen */
  requireUnseen(drop: PostponedDrop, changedTables: readonly string[]): void {
    const table = changedTables.find((each) => drop.seen.has(each));
    if (table === undefined) return;
    throw failure(
      drop,
      `${USED_ROWS}; read ${table} after the commit, or first delete the rows that lose their parent`,
    );
  }

  /** Reports referring rows that were kept because of a table that the client did not fill. Call it after the actions. */
  warningOf(drop: PostponedDrop, lineage: Lineage): DropEffect | undefined {
    const keptBy = drop.phase === "acted" ? undefined : foundSourceOf(drop, lineage);
    if (keptBy === undefined || this.#outcomeOf(drop, lineage) !== "rebuilt") return undefined;
    const hasRows = findReferringTable(this.#catalog.query, drop.name) !== undefined;
    return hasRows ? { table: drop.name, changedRows: 0, keptBy } : undefined;
  }

  #outcomeOf(drop: PostponedDrop, lineage: Lineage): Outcome {
    return drop.phase === "superseded" ? "rebuilt" : outcomeOf(drop, this.#catalog, lineage);
  }

  /** Whether the table has this outcome, and every referring row has its parent in it. */
  #isComplete(drop: PostponedDrop, lineage: Lineage, outcome: Outcome): boolean {
    return this.#outcomeOf(drop, lineage) === outcome &&
      referencesTo(this.#catalog.query, drop.name)
        .every((reference) => this.#actions.countRows(drop, reference, "without_parent") === 0);
  }

  #useOf(
    drop: PostponedDrop,
    compiled: CompiledStatement,
    lineage: () => Lineage,
  ): Use {
    // A DELETE reads the tables that refer to its own.
    const deletes = !compiled.facts.changesSchema && compiled.facts.writes[0]?.event === "DELETE";
    if (!compiled.mayReadTables && !deletes) return NO_USE;
    const flow = this.#catalog.flowOf(compiled, NEW_TABLE);
    const isAffected = (table: TableKey): boolean =>
      table.startsWith("main.") && drop.affected.has(nameOf(table));
    const reads = [...flow?.reads ?? []];
    const readsRows = flow === undefined || reads.some(isAffected);
    const isElsewhere = (table: TableKey): boolean =>
      !isAffected(table) && table !== keyOf("main", drop.name);
    const tables = flow === undefined ? [...drop.affected] : reads.filter(isAffected).map(nameOf);
    return {
      readsRows,
      sources: deletes && !compiled.mayReadTables && !compiled.returnsRows ? [] : tables,
      leaksRows: readsRows &&
        (compiled.returnsRows || [...flow?.fills.keys() ?? [NEW_TABLE]].some(isElsewhere)),
      readsCopy: compiled.returnsRows && reads.some((table) => lineage().sourcesOf(table).has(drop.id)),
    };
  }

  /** A table that has replaced a referring table got its rows from elsewhere, and they belong to the new parent. */
  #referencesOf({ name, children }: PostponedDrop, lineage: Lineage): Reference[] {
    return referencesTo(this.#catalog.query, name).filter(({ child }) => {
      const table = keyOf("main", child);
      return nameOf(table) !== name && children.has(lineage.idOf(table)) && !lineage.isReplacement(table);
    });
  }

  /** An unclear outcome matters only if old rows would get a new parent. */
  #requireNoHeirs(drop: PostponedDrop, lineage: Lineage): void {
    for (const reference of this.#referencesOf(drop, lineage)) {
      const count = this.#actions.countRows(drop, reference, "with_parent");
      if (count === 0) continue;
      const rows = count === 1
        ? `1 row of ${reference.child} refers`
        : `${count} rows of ${reference.child} refer`;
      throw failure(drop, `${rows} to keys that now have different values, which may be different rows`);
    }
  }
}

/** Whether this is the first statement that can remove or replace copied rows in the table that has taken the name. */
function overwritesCopy(
  { name, id, looksRebuilt, isOverwritten }: PostponedDrop,
  { sql, facts }: CompiledStatement,
  lineage: () => Lineage,
): boolean {
  if (!looksRebuilt || isOverwritten || facts.changesSchema) return false;
  const onlyInserts = facts.writes.every(({ event }) => event === "INSERT") && !/\bREPLACE\b/i.test(sql);
  return !onlyInserts && facts.writes.some(({ table }) => foldCase(table) === name) &&
    lineage().sourcesOf(keyOf("main", name)).has(id);
}

/** Returns the statement's changes to referring rows, except the actions that refilling the table could cause. */
function writesTo({ name, affected }: PostponedDrop, { facts }: CompiledStatement): RowAccess[] {
  const [first] = facts.writes;
  const refills = first?.event === "INSERT" && foldCase(first.table) === name;
  return facts.changesSchema
    ? []
    : facts.writes.filter(({ table, trigger }) =>
      affected.has(foldCase(table)) && !(refills && trigger === "")
    );
}

function failure({ name }: DroppedParent, reason: string): NodeError {
  return new NodeError(
    "constraint_failed",
    `Cannot rebuild the table ${name}: ${reason}. To keep the referring rows, run PRAGMA foreign_keys = OFF first. ` +
      `To run their ON DELETE actions, DELETE the rows of ${name} before you drop it`,
    { sqlite_code: FOREIGN_KEY_FAILED },
  );
}
