import type { ResultColumn } from "./results/result_writer.ts";
import type { ColumnOrigin, EngineStatement } from "./engine.ts";
import type { StatementFacts } from "./policy/statement_policy.ts";

/** Comments may come first. */
const BEGINS_WITH_VACUUM = /^(?:[\s;]|--[^\n]*\n|\/\*(?:[^*]|\*(?!\/))*\*\/)*vacuum\b/i;

/** A protocol that knows what the expressions of a query are says so in a comment: `SELECT /*datetime||date*\/ …`. */
const EXPRESSION_TYPES = /^SELECT \/\*([\w(),|]*)\*\//;

/** A statement of a user, compiled and judged. */
export class CompiledStatement {
  readonly engine: EngineStatement;
  readonly #sql: string;
  readonly facts: StatementFacts;
  /** May stay in the cache. */
  readonly isKept: boolean;
  /** `OR FAIL` and `RAISE(FAIL)` keep what the statement changed before it failed. */
  readonly mayFailHalfway: boolean;
  readonly returnsRows: boolean;
  /** Runs, or only looks at, triggers and views in which texts may stand in double quotes. */
  readonly meetsQuotedTexts: boolean;
  /** That have succeeded, as far as somebody asks (`SqlSession.isUsedAgain`). */
  runs = 0;
  /** It runs: the cache leaves it alone. */
  isTaken = true;
  #columns: readonly ResultColumn[] | undefined;
  #recompilations = 0;

  constructor(
    engine: EngineStatement,
    sql: string,
    facts: StatementFacts,
    isKept: boolean,
    meetsQuotedTexts: boolean,
  ) {
    this.engine = engine;
    this.#sql = sql;
    this.facts = facts;
    // To rename something SQLite compiles the whole schema.
    this.meetsQuotedTexts = meetsQuotedTexts || facts.altersTable;
    // What EXPLAIN lists is never brought up to date with the schema.
    this.isKept = isKept && !facts.isPragma && facts.savepoint === undefined && !engine.isExplain;
    this.mayFailHalfway = facts.hasInner || /fail/i.test(sql);
    this.returnsRows = engine.columnCount() > 0;
  }

  get isReadOnly(): boolean {
    return this.engine.isReadOnly || this.engine.isExplain;
  }

  /** What fails has changed nothing only if it runs in a transaction that can be rolled back. */
  get needsTransaction(): boolean {
    return !this.isReadOnly && (this.returnsRows || this.mayFailHalfway || this.facts.altersTable);
  }

  /** VACUUM asks the authorizer nothing, but neither does a `DROP TABLE IF EXISTS` that finds no table, so the text decides. */
  get isVacuum(): boolean {
    return !this.isReadOnly && !this.facts.hasAccess && BEGINS_WITH_VACUUM.test(this.#sql);
  }

  /** Call it after the first step, which may have recompiled the statement. The list is the same until that happens again. */
  columns(): readonly ResultColumn[] {
    const recompilations = this.engine.recompilations();
    if (recompilations !== this.#recompilations) this.#columns = undefined;
    this.#recompilations = recompilations;
    if (this.#columns !== undefined) return this.#columns;
    const types = EXPRESSION_TYPES.exec(this.#sql)?.[1]?.split("|") ?? [];
    return this.#columns = Array.from(
      { length: this.engine.columnCount() },
      (_, column) => new CompiledColumn(this.engine, column, types[column]),
    );
  }
}

class CompiledColumn implements ResultColumn {
  readonly name: string;
  readonly declaredType: string | undefined;
  readonly #engine: EngineStatement;
  readonly #column: number;
  #origin: ColumnOrigin | null | undefined;

  /** @param ofExpression what it is where no column of a table says so */
  constructor(engine: EngineStatement, column: number, ofExpression: string | undefined) {
    this.#engine = engine;
    this.#column = column;
    this.name = engine.columnName(column);
    this.declaredType = engine.declaredType(column) ?? (ofExpression || undefined);
  }

  /** Few protocols ask for it. */
  get origin(): ColumnOrigin | undefined {
    if (this.#origin === undefined) this.#origin = this.#engine.columnOrigin(this.#column) ?? null;
    return this.#origin ?? undefined;
  }
}
