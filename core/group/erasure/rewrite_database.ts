/** The writes that leave no deleted data in a database's current state. None of them changes a row. */
import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { AS_ROWS, toRows } from "../../base/settings.ts";
import type { Database } from "../../pages/database.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { WriteResponse } from "../../service/sql.ts";
import type { GroupContext } from "../group_context.ts";
import { oldestIn, omitResponses } from "../response_expiry.ts";
import type { WritePath } from "../writes/write_path.ts";
import { purgeVirtualTable, type Run } from "./virtual_tables.ts";

export interface RewriteDeps extends Pick<GroupContext, "clock" | "store"> {
  readonly writes: Pick<WritePath, "write">;
}

interface Target {
  readonly name: string;
  readonly databaseId: DatabaseId | null;
}

type Statements = readonly { readonly sql: string; readonly parameters: string[] }[];

/** Virtual tables keep deleted values, and `sqlite_stat4` keeps samples of indexed values. */
const TABLES_WITH_COPIES = `SELECT name, sql FROM main.sqlite_schema
  WHERE type = 'table' AND (name = 'sqlite_stat4' OR coalesce(rootpage, 0) = 0)`;
/** Each round removes a thousand responses, so only clients that keep adding them at that rate reach this. */
const ROUNDS_MAX = 100_000;

/** @throws NodeError if the database accepts no SQL writes, for example because it is mounted */
export async function requireRewritable(deps: RewriteDeps, target: Target): Promise<void> {
  await write(deps, target, [omitResponses(0, 0)], true);
}

/** One attempt to rewrite a database. */
export class Rewrite {
  readonly #deps: RewriteDeps;
  readonly #target: Target;
  /** The index at which the latest step ended. */
  #index: LogIndex;
  #wasInterleaved = false;

  constructor(deps: RewriteDeps, target: Target) {
    this.#deps = deps;
    this.#target = target;
    this.#index = deps.store.publishedIndex;
  }

  /** Whether no other write has followed the first step. Such a write can delete rows too late for a step. */
  get coversPresent(): boolean {
    return !this.#wasInterleaved && changeIndexOf(this.#database) <= this.#index;
  }

  /** Returns the index from which the database has no trace of what was deleted before the call. */
  async run(): Promise<LogIndex> {
    const run: Run = (...texts) => this.#write(texts.map((sql) => ({ sql, parameters: [] })));
    for (let fromMs: number | undefined = 0, round = 0; fromMs !== undefined; round++) {
      if (round === ROUNDS_MAX) throw new Error("responses are stored faster than they can be removed");
      fromMs = oldestIn(await this.#write([omitResponses(fromMs, Number.MAX_SAFE_INTEGER)]));
    }
    const tables = toRows<readonly [string, string]>((await run(TABLES_WITH_COPIES)).fields.bytes);
    for (const [table, sql] of tables) {
      if (table === "sqlite_stat4") await run(`DELETE FROM ${table}`);
      else await purgeVirtualTable(table, sql, run);
    }
    const { index } = await run("VACUUM");
    return Math.min(index, changeIndexOf(this.#database));
  }

  get #database(): Database {
    return this.#deps.store.get(this.#target.databaseId!) ?? replaced(this.#target);
  }

  async #write(statements: Statements): Promise<WriteResponse> {
    const response = await write(this.#deps, this.#target, statements);
    const { index, committedMs } = response;
    const before = committedMs === undefined ? index : index - 1;
    this.#wasInterleaved ||= this.#database.changeIndexAt(before) > this.#index;
    this.#index = Math.max(this.#index, index);
    return response;
  }
}

function write(
  { clock, store, writes }: RewriteDeps,
  target: Target,
  statements: Statements,
  isDry = false,
): Promise<WriteResponse> {
  // The write is queued in the same turn, so it cannot reach a later database of that name.
  if (store.findAtTip(target.name)?.id !== target.databaseId) replaced(target);
  const timeoutMs = isDry ? LIMITS.requestMsDefault : LIMITS.requestMsMax;
  const request = {
    database: target.name,
    statements,
    timeoutMs,
    mustExist: true,
    ...AS_ROWS,
  } as const;
  return writes.write(
    { ...request, kind: statements.length === 1 ? "execute" : "batch", ...isDry && { isDry } },
    clock.nowMs() + timeoutMs,
    false,
  );
}

function replaced({ name }: Target): never {
  throw new NodeError("database_not_found", `${name} was dropped or replaced after the erasure began`);
}
