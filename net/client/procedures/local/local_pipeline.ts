import type { NodeError } from "../../../../core/base/errors.ts";
import { toErrorBody } from "../../../common/error_body.ts";
import type { HranaResult, HranaStatement } from "../../transactions/hrana_values.ts";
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

/** Serves a client's interactive transactions. They run one at a time because there is only one connection. */
export class LocalPipeline {
  readonly #sqlite: LocalSqlite;
  readonly #modules: LocalModules;
  /** The open transaction, if any. */
  #open: { readonly baton: string; readonly ended: Promise<void>; readonly end: () => void } | undefined;

  constructor(sqlite: LocalSqlite, modules: LocalModules) {
    this.#sqlite = sqlite;
    this.#modules = modules;
  }

  /** Resolves when no transaction is open. */
  async ended(): Promise<void> {
    while (this.#open !== undefined) await this.#open.ended;
  }

  async handle({ baton, requests }: PipelineRequest): Promise<object> {
    if (baton === undefined) {
      await this.ended();
      let end = () => {};
      const ended = new Promise<void>((resolve) => end = resolve);
      this.#open = { baton: crypto.randomUUID(), ended, end };
    }
    return await this.#modules.exclusively(() => this.#runRequests(requests));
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
          result = toHrana(await this.#modules.execute({ sql: stmt.sql, params: paramsOf(stmt) }, true));
        } catch (thrown) {
          error = toErrorBody(thrown as NodeError);
        }
      }
      results.push(result);
      errors.push(error);
    }
    return { step_results: results, step_errors: errors };
  }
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
