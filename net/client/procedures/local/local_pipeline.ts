import { NodeError } from "../../../../core/base/errors.ts";
import { isCall } from "../../../../core/sql_text/call_statement.ts";
import { modeStatement } from "../../../../core/sql_text/foreign_keys_switch.ts";
import { keywordOf } from "../../../../core/sql_text/statements.ts";
import { tableUsesOf } from "../../../../core/sql_text/table_uses.ts";
import { toErrorBody } from "../../../common/error_body.ts";
import type { HranaResult, HranaStatement } from "../../transactions/hrana_values.ts";
import { BEGIN } from "../../transactions/explicit_transaction.ts";
import { mayCascade, requireNoChildRows } from "./local_foreign_keys.ts";
import type { LocalModules } from "./local_modules.ts";
import type { LocalResult, LocalSqlite } from "./sqlite.ts";

type Condition =
  | { readonly type: "ok"; readonly step: number }
  | { readonly type: "not"; readonly cond: Condition }
  | { readonly type: "and"; readonly conds: readonly Condition[] };

interface Step {
  readonly stmt: HranaStatement;
  readonly condition?: Condition;
}

export interface PipelineRequest {
  readonly baton?: string;
  readonly requests: readonly {
    readonly type: string;
    readonly batch?: { readonly steps: readonly Step[] };
  }[];
}

/** A query that waits longer for a transaction is probably awaited inside that transaction. */
const QUERY_WAIT_MS_MAX = 1_000;

/** Serves a client's interactive transactions. They run one at a time because only one connection writes. */
export class LocalPipeline {
  readonly #sqlite: LocalSqlite;
  readonly #modules: LocalModules;
  /** The open transaction, if any. */
  #open: { readonly baton: string; readonly ended: Promise<void>; readonly end: () => void } | undefined;
  /** The statement that began the transaction. */
  #begin: string | undefined;
  /** Whether the transaction expects foreign keys to be off. SQLite keeps them on. */
  #expectsOff = false;
  /** The tables that the open transaction has changed, or `all` if that is unknown. */
  #changed: Set<string> | "all" = new Set();

  constructor(sqlite: LocalSqlite, modules: LocalModules) {
    this.#sqlite = sqlite;
    this.#modules = modules;
  }

  /** Calls `work` when no transaction is open. It must queue its statements before its first `await`. */
  async whenIdle<Result>(work: () => Promise<Result>): Promise<Result> {
    while (this.#open !== undefined) await this.#open.ended;
    return await work();
  }

  /**
   * Calls `read`, which runs the query `sql`, so that it cannot see uncommitted changes. Without a second connection,
   * it may have to wait.
   * @throws NodeError if it waits for a transaction that stays open
   */
  async readCommitted<Result>(sql: string, read: () => Promise<Result>): Promise<Result> {
    for (;;) {
      const attempt = await this.#modules.exclusively(async () => {
        if (this.#open !== undefined && this.#sqlite.hasReader) {
          return { result: await this.#sqlite.readCommitted(read) };
        }
        return this.#seesChanges(sql)
          ? { ended: this.#open!.ended }
          : { result: await this.#sqlite.asQuery(read) };
      });
      if (attempt.ended === undefined) return attempt.result;
      let timer: ReturnType<typeof setTimeout> | undefined;
      const expired = new Promise<never>((_, reject) =>
        timer = setTimeout(() => reject(dirtyRead()), QUERY_WAIT_MS_MAX)
      );
      await Promise.race([attempt.ended, expired]).finally(() => clearTimeout(timer));
    }
  }

  #seesChanges(sql: string): boolean {
    const changed = this.#changed;
    if (this.#open === undefined || (changed !== "all" && changed.size === 0)) return false;
    return changed === "all" || isCall(sql) ||
      this.#sqlite.tablesOf(sql).some((table) => changed.has(table));
  }

  #noteChanges(sql: string, { changes }: LocalResult, totalChanges: number): void {
    // Triggers, foreign key actions and procedures can change any table.
    if (totalChanges > changes || /^(?:CREATE|DROP|ALTER)$/.test(keywordOf(sql))) this.#changed = "all";
    if (this.#changed === "all" || changes === 0) return;
    for (const { name, action } of tableUsesOf(sql)) if (action !== "read") this.#changed.add(name);
  }

  handle({ baton, requests }: PipelineRequest): Promise<object> {
    if (baton !== undefined) return this.#modules.exclusively(() => this.#runRequests(requests));
    return this.whenIdle(() => {
      let end = () => {};
      const ended = new Promise<void>((resolve) => end = resolve);
      this.#open = { baton: crypto.randomUUID(), ended, end };
      this.#begin = undefined;
      this.#expectsOff = false;
      this.#changed = new Set();
      return this.#modules.exclusively(() => {
        this.#sqlite.beginRequest();
        return this.#runRequests(requests);
      });
    });
  }

  async #runRequests(requests: PipelineRequest["requests"]): Promise<object> {
    const results: object[] = [];
    for (const { type, batch } of requests) {
      const result = batch === undefined ? undefined : await this.#run(batch.steps);
      results.push({ type: "ok", response: { type, ...(result && { result }) } });
    }
    const isOver = requests.some(({ type }) => type === "close");
    const { baton: next, end } = this.#open!;
    if (isOver) {
      if (this.#sqlite.isInTransaction) this.#sqlite.exec("ROLLBACK");
      this.#open = undefined;
      end();
    }
    return { baton: isOver ? null : next, results };
  }

  async #run(steps: readonly Step[]): Promise<object> {
    const results: (HranaResult | null)[] = [];
    const errors: (object | null)[] = [];
    const holds = (condition: Condition | undefined): boolean => {
      if (condition === undefined) return true;
      if (condition.type === "ok") return results[condition.step] !== null;
      return condition.type === "not" ? !holds(condition.cond) : condition.conds.every(holds);
    };
    for (const { stmt, condition } of steps) {
      let [result, error]: [HranaResult | null, object | null] = [null, null];
      if (holds(condition)) {
        try {
          result = toHrana(await this.#execute(stmt));
        } catch (thrown) {
          error = toErrorBody(thrown as NodeError);
        }
      }
      results.push(result);
      errors.push(error);
    }
    return { step_results: results, step_errors: errors };
  }

  async #execute(stmt: HranaStatement): Promise<LocalResult> {
    const { sql } = stmt;
    if (this.#begin !== undefined && !this.#sqlite.isInTransaction) {
      // The client reruns a transaction whose ROLLBACK fails.
      if (sql === "ROLLBACK") return this.#sqlite.run({ sql: "SELECT 1" });
      throw new NodeError(
        "sql_error",
        "Cannot continue: SQLite rolled the transaction back after an error; begin a new one",
      );
    }
    const turnsOff = sql === modeStatement("off");
    if (turnsOff || (this.#expectsOff && mayCascade(sql))) requireNoChildRows(this.#sqlite);
    if (turnsOff || sql === modeStatement("on")) this.#expectsOff = turnsOff;
    const { totalChanges } = this.#sqlite;
    const result = await this.#modules.execute({ sql, params: paramsOf(stmt) }, this.#begin !== BEGIN.read);
    this.#noteChanges(sql, result, this.#sqlite.totalChanges - totalChanges);
    if (this.#sqlite.isInTransaction) this.#begin ??= sql;
    return result;
  }
}

function dirtyRead(): NodeError {
  return new NodeError(
    "statement_refused",
    "Cannot run the query: a local database without a file cannot hide the changes of its open transaction; " +
      "query through that transaction or after it ends, or give local() a path",
  );
}

type HranaValue = HranaResult["rows"][number][number];

function paramsOf({ args, named_args: named }: HranaStatement): unknown {
  const toJson = (value: HranaValue): unknown => {
    if (value.type === "null") return null;
    if (value.type === "blob") return { base64: value.base64 };
    if (value.type === "integer") return { int64: value.value };
    return value.type === "float" ? { real: value.value } : value.value;
  };
  if (named !== undefined) return Object.fromEntries(named.map(({ name, value }) => [name, toJson(value)]));
  return (args ?? []).map(toJson);
}

function toHrana({ columns, types, rows, changes, last_insert_rowid: rowid }: LocalResult): HranaResult {
  return {
    cols: columns.map((name, i) => ({ name, decltype: types[i] ?? null })),
    rows: rows.map((row) => row.map(toHranaValue)),
    affected_row_count: changes,
    last_insert_rowid: typeof rowid === "number" ? String(rowid) : (rowid as { int64: string }).int64,
  };
}

function toHranaValue(value: unknown): HranaValue {
  if (value === null) return { type: "null" };
  if (typeof value === "string") return { type: "text", value };
  if (typeof value === "number") {
    return Number.isInteger(value) ? { type: "integer", value: String(value) } : { type: "float", value };
  }
  const { int64, base64, real } = value as { int64?: string; base64?: string; real?: number | string };
  if (int64 !== undefined) return { type: "integer", value: int64 };
  return base64 === undefined ? { type: "float", value: Number(real) } : { type: "blob", base64 };
}
