import { parseControl } from "../../sql_text/control.ts";
import { CopiedTables, droppedTableOf } from "./evidence/copied_tables.ts";
import { CopyFinder } from "./evidence/copy_finder.ts";
import { examineDrop } from "./evidence/dropped_parent.ts";
import { evidenceOf } from "./evidence/filled_tables.ts";
import { type Lineage, NO_LINEAGE } from "./evidence/lineage.ts";
import { keyOf, TableCatalog, type TableKey } from "./evidence/table_catalog.ts";
import { SavepointStack } from "../../sql_text/savepoint_stack.ts";
import { foldCase } from "../../sql_text/sql_tokens.ts";
import { keywordOf } from "../../sql_text/statements.ts";
import type { StatementOptions } from "../../sql_text/statement_options.ts";
import {
  descendantsOf,
  findReferringTable,
  referencesTo,
  type TextQuery,
  withSchemaCache,
} from "../../sql_text/table_references.ts";
import { schemaStatementOf } from "../../sql_text/temporary_names.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { bindParameters } from "../parameters.ts";
import { rejected } from "../sql_errors.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import { DropActions, standInFor } from "./drop_actions.ts";
import type { DropEffect } from "./drop_effects.ts";
import { DropSettler, type PostponedDrop } from "./drop_settler.ts";
import { RebuiltParents } from "./rebuilt_parents.ts";
import { RepeatedRows } from "./repeated_rows.ts";
import { SavedChildren } from "./saved_children.ts";
import { explainIn, textQueryIn } from "./session_queries.ts";

/** The part of a transaction's rebuilds that a rollback restores. It is immutable. */
export interface RebuildState {
  readonly lineage: Lineage;
  readonly drops: readonly PostponedDrop[];
  readonly effects: readonly DropEffect[];
}

export const NO_REBUILDS: RebuildState = { lineage: NO_LINEAGE, drops: [], effects: [] };

/** How the client expects foreign keys to behave during a statement. */
export type Expectation = "on" | "guarded" | "off";

/**
 * The table rebuilds of one transaction. Most migration tools change a table by copying it, dropping it and renaming
 * the copy. With foreign keys on, SQLite's DROP TABLE would first delete the rows that refer to it.
 */
export class Rebuilds {
  state: RebuildState = NO_REBUILDS;
  readonly repeatedRows: RepeatedRows;
  readonly #session: SqlSession;
  readonly #query: TextQuery;
  readonly #schemaCache = new Map<string, ReturnType<TextQuery>>();
  readonly #catalog: TableCatalog;
  readonly #finder: CopyFinder;
  readonly #copies: CopiedTables;
  readonly #parents: RebuiltParents;
  readonly #children: SavedChildren;
  readonly #settler: DropSettler;
  readonly #savepoints = new SavepointStack<RebuildState>();
  /** The tables that the transaction has created or written to. A rollback does not remove any. */
  readonly #written: Set<TableKey>;
  /** Returns the state after the running schema change, given that it succeeded. */
  #afterChange: (() => RebuildState) | undefined;

  /**
   * @param written the permanent tables that the transaction has written to so far
   * @param atomically runs work with foreign keys on, and undoes it if it fails
   */
  constructor(session: SqlSession, written: Iterable<string>, atomically: (work: () => void) => void) {
    const query = withSchemaCache(textQueryIn(session), this.#schemaCache);
    this.#query = query;
    this.#session = session;
    this.#written = new Set(Array.from(written, (name) => keyOf("main", name)));
    this.#catalog = new TableCatalog(query, explainIn(session));
    this.#finder = new CopyFinder(this.#catalog);
    this.#copies = new CopiedTables(query);
    this.#parents = new RebuiltParents(query);
    this.#children = new SavedChildren(query, this.#parents);
    this.repeatedRows = new RepeatedRows(session, query, this.#runWithoutKeys);
    const actions = new DropActions(this.#catalog, this.#parents, {
      write: this.#runAction,
      atomically,
      scan: (sql, parameters, use) =>
        session.withoutQuotedTexts(() =>
          session.use({ sql }, ({ engine }) => {
            bindParameters(engine, parameters);
            while (engine.step()) use(engine.columnText(0));
          })
        ),
      hasDeferredViolations: () => session.connection.hasDeferredViolations(),
      drops: () => this.state.drops,
    });
    this.#settler = new DropSettler(this.#catalog, actions);
  }

  /** Returns the tables that the write can change, also through triggers and foreign keys. */
  readonly #run = (sql: string, parameters: readonly string[]): readonly string[] =>
    this.#session.withoutQuotedTexts(() =>
      this.#session.use({ sql }, ({ engine, facts }) => {
        bindParameters(engine, parameters);
        engine.step();
        return facts.changedTables.map(foldCase);
      })
    );

  /** Runs a write while the client's next statement is already compiled, and restores the options that it needs. */
  readonly #runWithoutKeys = (sql: string, parameters: readonly string[]): void => {
    this.#session.setForeignKeys(false);
    finishing(() => this.#run(sql, parameters), () => this.#session.setForeignKeys(true));
  };

  readonly #runAction = (sql: string, parameters: readonly string[], table: string): readonly string[] => {
    const before = this.#totalChanges();
    const changed = this.#run(sql, parameters);
    this.#forgetTables();
    this.state = withEffect(this.state, table, this.#totalChanges() - before);
    return changed;
  };

  /** Whether `finish` has work to do. */
  get isPending(): boolean {
    return !this.#parents.isEmpty || this.state.drops.length > 0;
  }

  /** Whether a statement can begin a rebuild. Until one does, a transaction needs no `Rebuilds` object. */
  static concerns(compiled: CompiledStatement): boolean {
    const { changesSchema, savepoint } = compiled.facts;
    return changesSchema || savepoint !== undefined || (!compiled.isReadOnly && compiled.mayReadTables);
  }

  /**
   * Must be called before each statement, including queries.
   * @returns whether the statement is a DROP TABLE that must run with foreign keys off
   * @throws NodeError, SqliteError
   */
  beforeStatement(compiled: CompiledStatement, expectation: Expectation): boolean {
    const { sql, facts } = compiled;
    this.#afterChange = undefined;
    // A table can be redefined without passing through this class.
    if (this.#schemaCache.size > 0) this.#schemaCache.clear();
    if (compiled.engine.isExplain) return false;
    if (this.state.drops.length > 0) this.#prepareRows(compiled);
    if (compiled.isReadOnly) return false;
    if (expectation === "on") this.#children.beforeStatement(compiled, this.#runWithoutKeys);
    if (!facts.changesSchema) return false;
    const name = droppedTableOf(sql);
    const isDrop = name !== undefined && facts.changedTables.some((each) => foldCase(each) === name);
    this.#resolvedLineage();
    if (isDrop && expectation !== "off") return this.#beforeDrop(compiled, name, expectation === "guarded");
    this.#expectChange(compiled, this.state);
    return false;
  }

  #prepareRows(compiled: CompiledStatement): void {
    if (compiled.options.requiresSettled) return this.#requireSettled();
    const { changesSchema, changedTables } = compiled.facts;
    const name = changesSchema && changedTables.length > 0 ? droppedTableOf(compiled.sql) : undefined;
    this.#settleFor(compiled, (drop) => drop.name === name ? "successor" : undefined);
  }

  #settleFor(
    compiled: CompiledStatement,
    droppedOf: (drop: PostponedDrop) => "successor" | "other_parent" | undefined,
  ): void {
    for (const [at, drop] of this.state.drops.entries()) {
      const next = this.#settler.beforeStatement(
        drop,
        compiled,
        () => this.#resolvedLineage(),
        droppedOf(drop),
      );
      if (next !== drop) this.state = { ...this.state, drops: this.state.drops.with(at, next) };
      if (next.phase === "acted") this.repeatedRows.forget(drop.name);
    }
  }

  #beforeDrop(compiled: CompiledStatement, name: string, isGuarded: boolean): boolean {
    const { options } = compiled;
    const isReferenced = findReferringTable(this.#query, name) !== undefined;
    const looksRebuilt = this.#copies.has(name) || (options.looksRebuilt === true && !isGuarded);
    if (isGuarded) {
      this.#expectChange(compiled, this.state);
      if (looksRebuilt && !this.#parents.add(name)) return false;
      this.repeatedRows.noteDrop(name);
      return true;
    }
    // A statement in autocommit mode is the whole transaction, and one with a script's evidence is never in that mode.
    const examined = isReferenced && !this.#session.connection.isAutocommit()
      ? this.#examine(options, name, looksRebuilt)
      : undefined;
    // If the references are broken, there is no key to compare by, and only the check at the commit remains.
    if (examined === undefined && !(isReferenced && looksRebuilt)) {
      const references = this.state.drops.length > 0 ? referencesTo(this.#query, name) : [];
      const sharesChild = ({ affected }: PostponedDrop): boolean =>
        !affected.has(name) && references.some(({ child }) => affected.has(foldCase(child)));
      this.#settleFor(compiled, (drop) => sharesChild(drop) ? "other_parent" : undefined);
      this.#expectChange(compiled, this.state, isReferenced ? name : undefined);
      return false;
    }
    this.#parents.add(name);
    this.#expectChange(compiled, examined ?? this.state);
    this.#children.noteDrop(name);
    this.repeatedRows.noteDrop(name);
    return true;
  }

  /** Returns the state with the drop postponed, unless it must act immediately. */
  #examine(options: StatementOptions, name: string, looksRebuilt: boolean): RebuildState | undefined {
    const examined = examineDrop(name, {
      catalog: this.#catalog,
      finder: this.#finder,
      lineage: this.state.lineage,
      written: this.#written,
      script: evidenceOf(options),
      looksRebuilt,
      earlierDrops: this.state.drops,
    });
    if (examined === undefined) return undefined;
    const drop: PostponedDrop = {
      ...examined.drop,
      standInSql: standInFor(this.#query, name),
      affected: descendantsOf(this.#query, name),
      phase: "open",
      read: new Set(),
      seen: new Set(),
    };
    return { ...this.state, lineage: examined.lineage, drops: [...this.state.drops, drop] };
  }

  /** @param acting the table that the statement drops, if its foreign key actions run immediately */
  #expectChange(compiled: CompiledStatement, state: RebuildState, acting?: string): void {
    const next = { ...state, lineage: state.lineage.afterSchemaChange(this.#catalog, compiled) };
    // SQLite counts the rows of the dropped table too.
    const before = acting === undefined
      ? 0
      : this.#totalChanges() + this.#catalog.countOf(keyOf("main", acting));
    this.#afterChange = () =>
      acting === undefined ? next : withEffect(next, acting, this.#totalChanges() - before);
  }

  /** Must be called after each statement that succeeded. */
  afterStatement(compiled: CompiledStatement, expectation: Expectation): void {
    const { sql, facts } = compiled;
    if (expectation !== "on" && facts.writes.length > 0) this.#parents.forbidActions();
    if (compiled.engine.isExplain) return;
    this.#children.note(compiled);
    if (facts.savepoint !== undefined) this.#noteSavepoint(sql);
    else if (!facts.changesSchema) this.#noteRows(compiled);
    else if (!this.#noteSchemaChange(compiled)) return;
    if (facts.changesSchema || facts.savepoint !== undefined || compiled.copiesRows) {
      this.#copies.note(sql, keywordOf(sql), facts.hasInner);
    }
  }

  #noteSavepoint(sql: string): void {
    const control = parseControl(sql);
    if (control?.kind !== "savepoint") return;
    const saved = this.#savepoints.note(control, this.state);
    if (control.action === "rollback") this.restore(saved ?? NO_REBUILDS);
  }

  #noteRows({ sql, options, facts, mayReadTables }: CompiledStatement): void {
    const tables = facts.writes.map(({ table }) =>
      keyOf(facts.changedTables.includes(table) ? "main" : "temp", table)
    );
    for (const table of tables) {
      this.#written.add(table);
      this.#finder.forget(table);
    }
    const [target] = tables;
    const changes = target === undefined ? 0 : Number(this.#session.connection.changes());
    if (target === undefined) return;
    let { lineage } = this.state;
    for (const [at, { event }] of facts.writes.entries()) {
      // SQLite does not count the rows of triggers and foreign key actions.
      if (event === "DELETE") lineage = lineage.afterDelete(tables[at]!, at === 0 ? changes : Infinity);
    }
    if (changes > 0 && facts.writes.some(({ event }) => event !== "DELETE")) {
      const inserted = facts.writes[0]?.event === "INSERT" ? changes : 0;
      lineage = mayReadTables
        ? lineage.afterWrite({ sql, options }, target, inserted)
        : lineage.afterLiteralRows(target, inserted, sql);
    }
    this.state = { ...this.state, lineage };
  }

  /** @returns false if the statement dropped or altered a temporary table, which may hide a permanent one */
  #noteSchemaChange({ sql, facts }: CompiledStatement): boolean {
    this.state = this.#afterChange?.() ?? this.state;
    this.#schemaCache.clear();
    this.#catalog.forget();
    const isPermanent = facts.changedTables.some((name) => !name.startsWith("sqlite_"));
    const { verb, type, schema, name = "", other } = schemaStatementOf(sql) ?? {};
    if (type !== "table") return true;
    const own = verb === "create" ? schema ?? "main" : isPermanent ? "main" : "temp";
    const [before, after] = [keyOf(own, name), keyOf(own, other?.name ?? name)];
    this.#finder.forget(before);
    if (verb === "create" || this.#written.has(before)) this.#written.add(after);
    if (verb === "alter" && other !== undefined && isPermanent) this.#noteRename(name, other.name);
    return verb === "create" || isPermanent;
  }

  /** SQLite updates the references to a renamed table. */
  #noteRename(from: string, to: string): void {
    this.#parents.noteRename(from, to);
    const renamed = (names: ReadonlySet<string>): ReadonlySet<string> =>
      names.has(from) ? new Set([...names, to]) : names;
    const drops = this.state.drops.map((drop) => ({
      ...drop,
      name: drop.name === from ? to : drop.name,
      affected: renamed(drop.affected),
      read: renamed(drop.read),
      seen: renamed(drop.seen),
    }));
    this.state = { ...this.state, drops };
  }

  /** Must be called after a rollback to the point at which `state` was current. */
  restore(state: RebuildState): void {
    this.state = state;
    this.#forgetTables();
  }

  /** Like `restore`, if an error has undone statements that succeeded. */
  noteFailure(state: RebuildState): void {
    this.restore(state);
    this.#copies.noteFailure();
    this.#children.clear();
  }

  /**
   * Runs the actions of all postponed drops. Foreign keys must be on. On failure, the caller must undo the changes
   * and restore `state`, and may call this method again later.
   * @throws NodeError, SqliteError
   */
  finish(): void {
    // The commit will fail. Deleting a violating row would hide that error from the client.
    if (this.#session.connection.hasDeferredViolations()) return;
    this.#schemaCache.clear();
    const { drops } = this.state;
    for (const drop of drops) this.#settler.settle(drop, this.#resolvedLineage());
    this.#parents.finish((sql, parameters, parent) => {
      const changed = this.#runAction(sql, parameters, parent);
      for (const drop of drops) if (drop.name === parent) this.#settler.requireUnseen(drop, changed);
    });
    const kept = drops.flatMap((drop) => this.#settler.warningOf(drop, this.state.lineage) ?? []);
    this.state = { ...this.state, drops: [], effects: [...this.state.effects, ...kept] };
  }

  #requireSettled(): void {
    const lineage = this.#resolvedLineage();
    if (
      this.#parents.hasLosses() || this.state.drops.some((drop) => this.#settler.isUndecided(drop, lineage))
    ) {
      throw rejected("the foreign key actions of a DROP TABLE depend on later statements");
    }
  }

  #resolvedLineage(): Lineage {
    this.state = { ...this.state, lineage: this.state.lineage.resolved(this.#catalog) };
    return this.state.lineage;
  }

  #forgetTables(): void {
    this.#schemaCache.clear();
    this.#catalog.forget();
    this.#finder.forget();
  }

  #totalChanges(): number {
    return Number(this.#session.connection.totalChanges());
  }
}

function withEffect(state: RebuildState, table: string, changedRows: number): RebuildState {
  if (changedRows <= 0) return state;
  const known = state.effects.find((effect) => effect.table === table && effect.keptBy === undefined);
  const effect = { table, changedRows: changedRows + (known?.changedRows ?? 0) };
  return { ...state, effects: [...state.effects.filter((each) => each !== known), effect] };
}
