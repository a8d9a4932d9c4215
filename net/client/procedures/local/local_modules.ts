import { readCallInput, writeCallResult } from "../../../../core/base/json/call_json.ts";
import { parseCall, type ProcedureCall } from "../../../../core/sql_text/call_statement.ts";
import { foreignKeysSwitch } from "../../../../core/sql_text/foreign_keys_switch.ts";
import { type Caller, callerText, TRUSTED_CALLER } from "../../../../core/base/caller.ts";
import { type ErrorDetails, NodeError } from "../../../../core/base/errors.ts";
import { BUILT_IN, type ModuleHost, type OwnRow } from "../../../../core/sql/procedures/built_in/built_in.ts";
import { withErrorData } from "../../../../core/sql/procedures/built_in/error_data.ts";
import {
  internalOf,
  parseStoredFacts,
  requireAccess,
} from "../../../../core/sql/procedures/built_in/module_facts.ts";
import { decodeRowArrays, toRowObjects } from "../../values/json_values.ts";
import { answering, type ModuleCall } from "../module_contract.ts";
import { moreFacts } from "../more_facts.ts";
import type { Module } from "../procedure_types.ts";
import { LocalAsyncWork } from "./local_async_work.ts";
import { LocalTables } from "./system_tables.ts";
import { type LocalResult, type LocalSqlite, type LocalStatement, rowObjects } from "./sqlite.ts";

interface LocalModule {
  readonly call: ModuleCall;
  readonly reads: readonly string[];
  readonly internal: readonly string[];
}

interface Thrown extends NonNullable<ErrorDetails["thrown"]> {
  readonly message: string;
  /** An index into the statement errors recorded during this call. */
  readonly statement?: number;
}

/**
 * Runs a local database's procedures, both built-in and user-defined, directly in the host
 * JavaScript engine.
 */
export class LocalModules {
  readonly #sqlite: LocalSqlite;
  readonly #clock: { readonly nowMs: number };
  readonly #modules = new Map<string, LocalModule>();
  #errors: NodeError[] = [];
  /** The procedure call that is currently running in a module, if any. */
  #running: { readonly work: LocalAsyncWork; readonly mayWrite: boolean } | undefined;
  #lastWork: Promise<unknown> = Promise.resolve();

  /** Applies the modules' migrations. Throws NodeError if one fails. */
  constructor(
    sqlite: LocalSqlite,
    clock: { readonly nowMs: number },
    modules: { readonly [name: string]: Module },
  ) {
    this.#clock = clock;
    this.#sqlite = sqlite;
    for (const [name, module] of Object.entries(modules)) {
      const call = answering(module, (sql, values) => this.#runStatement(sql, values), moreFacts);
      const facts = this.#resultOf(`Module ${name}`, call("", ""));
      const described = parseStoredFacts(facts);
      this.#modules.set(name, { call, reads: described.reads, internal: internalOf(described) });
      // Store the module's metadata where its code would normally go. The code is not needed, because it is
      // already loaded in this process.
      const input = JSON.stringify({ name, hash: "local", code: facts });
      this.run({ sql: "CALL modules.deploy(?)", params: [input] }, true);
    }
  }

  /**
   * Runs `work` after all earlier work has finished. Requests must not overlap, because a procedure keeps its
   * transaction open across microtasks.
   */
  exclusively<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#lastWork.then(work);
    this.#lastWork = result.catch(() => {});
    return result;
  }

  /**
   * Runs any statement. It must be called inside `exclusively`.
   *
   * @param mayWrite false for a read-only query
   * @throws NodeError
   */
  async execute(
    statement: LocalStatement,
    mayWrite: boolean,
    caller: Caller = TRUSTED_CALLER,
  ): Promise<LocalResult> {
    const call = parseCall(statement.sql);
    const module = call && this.#modules.get(call.module);
    if (call === undefined || module === undefined) return this.run(statement, mayWrite);
    requireAccess(call, module.internal, caller);
    const input = this.#inputOf(statement, call);
    const reads = module.reads.includes(call.procedure);
    if (!mayWrite && !reads) throw mayWriteError(call);
    const result = await this.#sqlite.atomicallyAsync(async () => {
      const { text } = readCallInput(call, input, true);
      const work = new LocalAsyncWork();
      this.#errors = [];
      this.#running = { work, mayWrite: !reads };
      try {
        const output = await work.run(() => module.call(call.procedure, text, callerText(caller)));
        return this.#resultOf(titleOf(call), output, call);
      } finally {
        this.#running = undefined;
      }
    });
    return toCallResult(call, result);
  }

  /**
   * Runs a plain statement or a CALL of a built-in procedure.
   *
   * @param mayWrite false for a read-only query
   * @throws NodeError
   */
  run(statement: LocalStatement, mayWrite: boolean): LocalResult {
    const call = parseCall(statement.sql);
    if (call === undefined) return this.#runPlain(statement, mayWrite);
    const input = this.#inputOf(statement, call);
    return toCallResult(call, this.#sqlite.atomically(() => this.#callBuiltIn(call, input, mayWrite)));
  }

  #inputOf(statement: LocalStatement, call: ProcedureCall): string {
    const [input] = this.#sqlite.run({ ...statement, sql: `SELECT ${toExpression(call)}` }).rows[0]!;
    return String(input ?? "null");
  }

  #runPlain(statement: LocalStatement, mayWrite: boolean): LocalResult {
    if (mayWrite) return this.#sqlite.run(statement);
    this.#sqlite.exec("PRAGMA query_only = ON");
    try {
      return this.#sqlite.run(statement);
    } finally {
      this.#sqlite.exec("PRAGMA query_only = OFF");
    }
  }

  #callBuiltIn(call: ProcedureCall, input: string, mayWrite: boolean): string {
    const builtIn = Object.hasOwn(BUILT_IN, call.module) ? BUILT_IN[call.module] : undefined;
    if (builtIn === undefined && this.#modules.has(call.module)) {
      const message =
        "Cannot run the statement: a procedure cannot CALL another procedure; call it as a function in the same module";
      throw new NodeError("statement_refused", message);
    }
    const procedure = builtIn !== undefined && Object.hasOwn(builtIn, call.procedure)
      ? builtIn[call.procedure]
      : undefined;
    if (procedure === undefined) {
      throw new NodeError("not_found", `Cannot call ${titleOf(call)}: there is no such procedure`);
    }
    if (!mayWrite && procedure.reads !== true) throw mayWriteError(call);
    const tables = new LocalTables(this.#sqlite, this.#clock.nowMs);
    return JSON.stringify(procedure.run(tables, readCallInput(call, input, false).value, this.#host) ?? null);
  }

  /** @param text the module's output: `=` followed by a result, or `!` followed by an error */
  #resultOf(title: string, text: string, call?: ProcedureCall): string {
    if (text.startsWith("=")) return text.slice(1);
    const { statement, message, ...thrown } = JSON.parse(text.slice(1)) as Thrown;
    const cause = this.#errors[statement ?? -1];
    if (cause !== undefined) {
      throw new NodeError(cause.code, `${title}: ${cause.message}`, cause.details, { cause });
    }
    const failure = withErrorData({ message, thrown }, call);
    throw new NodeError("procedure_failed", `${title} failed: ${failure.message}`, {
      thrown: failure.thrown,
    });
  }

  #runStatement(sql: string, values: string): string {
    if (this.#running?.work.isRunning !== true) {
      throw new Error("Cannot use db after its procedure has ended; add a job for work that must run later");
    }
    try {
      const result = this.run({ sql, params: JSON.parse(values) }, this.#running.mayWrite);
      return JSON.stringify({ ...result, rows: rowObjects(result) });
    } catch (error) {
      const { code, message, details } = error as NodeError;
      this.#errors.push(error as NodeError);
      return JSON.stringify({ error: { code, message, details, statement: this.#errors.length - 1 } });
    }
  }

  readonly #host: ModuleHost = {
    inspect: (_name, facts) => facts,
    pack: (code) => new TextEncoder().encode(code),
    find: (_hash, module) => {
      throw new NodeError(
        "not_found",
        `Cannot deploy ${module}: a local database cannot reuse code from another database`,
      );
    },
    unpack: (stored) => new TextDecoder().decode(stored as Uint8Array<ArrayBuffer>),
    batch: (statements) => {
      let setting = "on";
      return statements.map((statement, index) => {
        try {
          setting = foreignKeysSwitch(statement.sql) ?? setting;
          const { rows, columns } = setting === "on"
            ? this.#sqlite.run(statement)
            : this.#sqlite.runWithoutActions(statement);
          return toRowObjects(decodeRowArrays(rows), columns) as OwnRow[];
        } catch (error) {
          const { code, message, details } = error as NodeError;
          throw new NodeError(code, message, { ...details, statement_index: index }, { cause: error });
        }
      });
    },
  };
}

const toExpression = ({ argument }: ProcedureCall): string => /^\(\s*\)$/.test(argument) ? "NULL" : argument;
const titleOf = ({ module, procedure }: ProcedureCall): string => `${module}.${procedure}`;

function mayWriteError(call: ProcedureCall): NodeError {
  return new NodeError("read_only", `Cannot call ${titleOf(call)} as a query: it may write; use execute`);
}

function toCallResult(call: ProcedureCall, result: string): LocalResult {
  return {
    columns: ["result", "printed"],
    types: [null, null],
    rows: [[writeCallResult(call, result), null]],
    changes: 0,
    last_insert_rowid: 0,
  };
}
