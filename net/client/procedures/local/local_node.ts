import { callText } from "../../../../core/sql_text/call_statement.ts";
import { keywordOf } from "../../../../core/sql_text/statements.ts";
import type { Caller } from "../../../../core/base/caller.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import { toErrorBody } from "../../../common/error_body.ts";
import type { Fetch } from "../../calls/runtime.ts";
import { toWalraftError } from "../../walraft_error.ts";
import type { Module } from "../procedure_types.ts";
import { checkOptions, type RequestOptions, requireNoConnectionState } from "./local_checks.ts";
import { LocalClock } from "./local_clock.ts";
import { runOnce } from "./local_keys.ts";
import { liveResponse } from "./local_live.ts";
import { LocalModules } from "./local_modules.ts";
import { LocalPipeline, type PipelineRequest } from "./local_pipeline.ts";
import { type LocalResult, LocalSqlite, type LocalStatement, rowObjects } from "./sqlite.ts";
import { LocalForeignKeys } from "./local_foreign_keys.ts";

interface Body extends LocalStatement, RequestOptions {
  readonly rows?: "arrays" | "objects";
  readonly statements?: readonly LocalStatement[];
  readonly foreign_keys?: "on" | "off" | "unchecked";
}

/** A request for one database. */
interface Request {
  /** The path's segments after the database's name. */
  readonly route: readonly string[];
  readonly query: URLSearchParams;
  readonly text: string;
  readonly key: string | undefined;
  readonly caller: Caller;
}

/** How long a worker waits, at most, if no job is scheduled. */
const WAIT_MS = 1_000;

/** Serves a client's requests like a node, using in-process SQLite. */
export class LocalNode {
  readonly #sqlite: LocalSqlite;
  readonly #clock = new LocalClock();
  readonly #modules: LocalModules;
  readonly #pipeline: LocalPipeline;
  /** The number of requests that may have changed data. It serves as the Raft log index. */
  #index = 0;
  /** Callbacks that wake waiting workers and live queries after each write. */
  readonly #waiting = new Set<() => void>();

  constructor(path: string, modules: { readonly [name: string]: Module }) {
    this.#sqlite = new LocalSqlite(path);
    this.#modules = new LocalModules(this.#sqlite, this.#clock, modules);
    this.#pipeline = new LocalPipeline(this.#sqlite, this.#modules);
  }

  close(): void {
    this.#sqlite.close();
  }

  /** See `LocalDatabase.advance`. */
  async advance(ms: number): Promise<void> {
    try {
      await this.#pipeline.whenIdle(() =>
        this.#modules.exclusively(() => this.#clock.advance(ms, this.#sqlite, this.#modules))
      );
    } catch (error) {
      throw error instanceof NodeError ? toWalraftError(400, toErrorBody(error)) : error;
    } finally {
      this.#wrote();
    }
  }

  /** Returns a `fetch` function whose procedure calls have this caller. */
  readonly fetchAs = (caller: Caller): Fetch => async (url, { body, headers, signal }) => {
    const { pathname, searchParams } = new URL(url);
    const [, , , , ...call] = pathname.split("/").map(decodeURIComponent);
    const text = String(body ?? "null");
    if (pathname === "/v1/live") return this.#live(text, caller);
    if (call[0] === "stream") {
      return await toRowLines(await this.fetchAs(caller)(url.replace(/stream$/, "query"), { body: text }));
    }
    try {
      if (call[0] === "call" && searchParams.has("wait_ms")) {
        await this.#wait(text, Number(searchParams.get("wait_ms")), signal ?? undefined);
      }
      const isWrite = call[0] !== "query" && !searchParams.has("level");
      const key = new Headers(headers).get("idempotency-key") ?? undefined;
      const respond = () => this.#respond({ route: call, query: searchParams, text, key, caller }, isWrite);
      const response = await (isWrite && call[0] !== "v3" ? this.#pipeline.whenIdle(respond) : respond());
      if (isWrite) this.#wrote();
      return Response.json({ index: this.#index, time_ms: 0, ...response });
    } catch (error) {
      const known = error instanceof NodeError
        ? error
        : new NodeError("internal", String(error), {}, { cause: error });
      return Response.json(toErrorBody(known), { status: 400 });
    }
  };

  #live(body: string, caller: Caller): Response {
    const read = (path: string, body: string): Promise<Response> =>
      this.#pipeline.whenIdle(() =>
        this.fetchAs(caller)(`http://local.invalid/v1/databases/local/${path}`, { body })
      );
    return liveResponse(body, { read, waiting: this.#waiting });
  }

  async #respond({ route, query, text, key, caller }: Request, mayWrite: boolean): Promise<object> {
    const [kind, module = "", procedure = ""] = route;
    const [sqlite, modules] = [this.#sqlite, this.#modules];
    /** Runs one statement as a request of its own. */
    const alone = (
      statement: LocalStatement,
      toResponse: (result: LocalResult) => object,
    ): Promise<object> => {
      const run = async (): Promise<object> => toResponse(await modules.execute(statement, mayWrite, caller));
      if (!mayWrite) return this.#pipeline.readCommitted(statement.sql, run);
      return modules.exclusively(() => {
        sqlite.beginRequest();
        // These fail or are ignored inside a transaction. Others need one, because OR FAIL keeps earlier rows.
        if (key === undefined && /^(?:VACUUM|PRAGMA|ATTACH|DETACH)$/.test(keywordOf(statement.sql))) {
          return run();
        }
        return sqlite.atomicallyAsync(() => runOnce(sqlite, key, identityOf([statement]), run));
      });
    };
    switch (kind) {
      case "query":
      case "execute": {
        const body = JSON.parse(text) as Body;
        checkOptions(body, [body]);
        requireNoConnectionState(body.sql, false);
        return await alone(body, (result) => shaped(result, body));
      }
      case "batch":
        return await modules.exclusively(() => this.#batch(JSON.parse(text) as Body, key));
      case "call":
        checkOptions(Object.fromEntries(query));
        return await alone(
          { sql: callText(module, procedure), params: [text] },
          ({ rows }) => ({ result: JSON.parse(rows[0]![0] as string), printed: null }),
        );
      case "v3":
        return await this.#pipeline.handle(JSON.parse(text) as PipelineRequest);
      default:
        throw new NodeError(
          "not_found",
          `A local database does not support ${kind ?? "cluster"} requests; start a node to use them`,
        );
    }
  }

  async #batch(body: Body, key: string | undefined): Promise<object> {
    const { statements = [], foreign_keys: setting = "on" } = body;
    const sqlite = this.#sqlite;
    checkOptions(body, statements);
    sqlite.beginRequest();
    const foreignKeys = new LocalForeignKeys(sqlite, statements, setting);
    const run = async (): Promise<object> => {
      const results: object[] = [];
      for (const [index, statement] of statements.entries()) {
        try {
          requireNoConnectionState(statement.sql, true);
          results.push(
            shaped(await foreignKeys.run(index, () => this.#modules.execute(statement, true)), body),
          );
        } catch (error) {
          const { code, message, details } = error as NodeError;
          const place = `Statement ${index + 1} of ${statements.length}: ${message}`;
          throw new NodeError(code, place, { ...details, statement_index: index }, { cause: error });
        }
      }
      foreignKeys.requireNoNewOrphans();
      return { results };
    };
    try {
      return await sqlite.atomicallyAsync(() => runOnce(sqlite, key, `batch ${identityOf(statements)}`, run));
    } finally {
      foreignKeys.end();
    }
  }

  #wrote(): void {
    this.#index += 1;
    for (const wake of this.#waiting) wake();
  }

  /** Waits until a job is ready, a write occurs or the timeout expires. */
  async #wait(input: string, waitMs: number, signal: AbortSignal | undefined): Promise<void> {
    const { rows } = this.#modules.run({ sql: "CALL jobs.next(?)", params: [input] }, false);
    const { ready, next_ms: nextMs } = JSON.parse(rows[0]![0] as string) as {
      ready: number;
      next_ms: number | null;
    };
    if (ready > 0) return;
    await new Promise<void>((resolve) => {
      const proceed = () => {
        clearTimeout(timer);
        this.#waiting.delete(proceed);
        resolve();
      };
      const timer = setTimeout(proceed, Math.min(waitMs, nextMs ?? WAIT_MS));
      this.#waiting.add(proceed);
      signal?.addEventListener("abort", proceed);
    });
  }
}

function identityOf(statements: readonly LocalStatement[]): string {
  return JSON.stringify(statements.map(({ sql, params = [] }) => [sql, params]));
}

/** Converts the rows to the format that the request specifies. */
function shaped(result: LocalResult, { rows = "arrays" }: Body): object {
  return rows === "arrays" ? result : { ...result, rows: rowObjects(result) };
}

/** Converts a query's response to a stream's. One connection has no snapshots, so the rows are read in advance. */
async function toRowLines(response: Response): Promise<Response> {
  if (!response.ok) return response;
  const { columns, rows, index } = await response.json();
  return new Response([{ columns }, ...rows, { index }].map((line) => `${JSON.stringify(line)}\n`).join(""));
}
