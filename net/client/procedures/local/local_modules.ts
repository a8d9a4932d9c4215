import { readCallInput, writeCallResult } from "../../../../core/base/call_json.ts";
import { parseCall, type ProcedureCall } from "../../../../core/base/call_statement.ts";
import { type ErrorDetails, NodeError } from "../../../../core/base/errors.ts";
import { BUILT_IN, type ModuleHost, type OwnRow } from "../../../../core/sql/procedures/built_in/built_in.ts";
import { decodeRowArrays, toRowObjects } from "../../values/json_values.ts";
import { answering, type ModuleCall } from "../module_contract.ts";
import { moreFacts } from "../more_facts.ts";
import type { Module } from "../procedure_types.ts";
import { LocalTables } from "./own_tables.ts";
import { type LocalResult, type LocalSqlite, type LocalStatement, rowObjects } from "./sqlite.ts";

interface LocalModule {
  readonly call: ModuleCall;
  readonly reads: readonly string[];
}

interface Thrown extends NonNullable<ErrorDetails["thrown"]> {
  readonly message: string;
  /** Place among the errors of the statements of this call. */
  readonly statement?: number;
}

/** Runs the procedures of a local database: those of modules in this very JavaScript, and those that every database has. */
export class LocalModules {
  readonly #sqlite: LocalSqlite;
  readonly #clock: { readonly nowMs: number };
  readonly #modules = new Map<string, LocalModule>();
  #errors: NodeError[] = [];
  /** Whether the procedure that runs may write; undefined: none runs. */
  #mayWrite: boolean | undefined;

  /** Applies the migrations of the modules. @throws NodeError */
  constructor(
    sqlite: LocalSqlite,
    clock: { readonly nowMs: number },
    modules: { readonly [name: string]: Module },
  ) {
    this.#clock = clock;
    this.#sqlite = sqlite;
    for (const [name, module] of Object.entries(modules)) {
      const call = answering(module, (sql, values) => this.#ask(sql, values), moreFacts);
      const facts = this.#answer(`Module ${name}`, () => call("", ""));
      this.#modules.set(name, { call, reads: (JSON.parse(facts) as { reads: string[] }).reads });
      // The facts stand for the code, which is here.
      const input = JSON.stringify({ name, hash: "local", code: facts });
      this.run({ sql: "CALL modules.deploy(?)", params: [input] }, true);
    }
  }

  /** A statement, which may be a CALL. @param mayWrite false: a query @throws NodeError */
  run(statement: LocalStatement, mayWrite: boolean): LocalResult {
    const call = parseCall(statement.sql);
    if (call === undefined) return this.#runPlain(statement, mayWrite);
    const [input] = this.#sqlite.run({ ...statement, sql: `SELECT ${toExpression(call)}` }).rows[0]!;
    const result = this.#sqlite.atomically(() => this.#call(call, String(input ?? "null"), mayWrite));
    return {
      columns: ["result", "printed"],
      types: [null, null],
      rows: [[writeCallResult(call, result), null]],
      changes: 0,
      last_insert_rowid: 0,
    };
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

  #call(call: ProcedureCall, input: string, mayWrite: boolean): string {
    const title = `${call.module}.${call.procedure}`;
    const builtIn = Object.hasOwn(BUILT_IN, call.module) ? BUILT_IN[call.module] : undefined;
    const procedure = builtIn !== undefined && Object.hasOwn(builtIn, call.procedure)
      ? builtIn[call.procedure]
      : undefined;
    const module = this.#modules.get(call.module);
    if (procedure === undefined && module === undefined) {
      throw new NodeError("not_found", `Cannot call ${title}: there is no such procedure`);
    }
    if (!mayWrite && procedure?.reads !== true && module?.reads.includes(call.procedure) !== true) {
      throw new NodeError("read_only", `Cannot call ${title} as a query: it may write; use execute`);
    }
    if (procedure !== undefined) {
      const tables = new LocalTables(this.#sqlite, this.#clock.nowMs);
      return JSON.stringify(
        procedure.run(tables, readCallInput(call, input, false).value, this.#host) ?? null,
      );
    }
    if (this.#mayWrite !== undefined) {
      const message =
        "Cannot run the statement: a procedure calls another one as a function of its own module";
      throw new NodeError("statement_refused", message);
    }
    this.#mayWrite = !module!.reads.includes(call.procedure);
    try {
      return this.#answer(title, () => module!.call(call.procedure, readCallInput(call, input, true).text));
    } finally {
      this.#mayWrite = undefined;
    }
  }

  /** What the module says: `=` and a result, or `!` and an error. */
  #answer(title: string, run: () => string): string {
    this.#errors = [];
    const text = run();
    if (text.startsWith("=")) return text.slice(1);
    const { statement, message, ...thrown } = JSON.parse(text.slice(1)) as Thrown;
    const cause = this.#errors[statement ?? -1];
    if (cause !== undefined) {
      throw new NodeError(cause.code, `${title}: ${cause.message}`, cause.details, { cause });
    }
    throw new NodeError("procedure_failed", `${title} failed: ${message}`, { thrown });
  }

  #ask(sql: string, values: string): string {
    try {
      const result = this.run({ sql, params: JSON.parse(values) }, this.#mayWrite !== false);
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
        `Cannot deploy ${module}: a local database has the code of no other one`,
      );
    },
    unpack: (stored) => new TextDecoder().decode(stored as Uint8Array<ArrayBuffer>),
    batch: (statements) =>
      statements.map((statement, index) => {
        try {
          const { rows, columns } = this.#sqlite.run(statement);
          return toRowObjects(decodeRowArrays(rows), columns) as OwnRow[];
        } catch (error) {
          const { code, message, details } = error as NodeError;
          throw new NodeError(code, message, { ...details, statement_index: index }, { cause: error });
        }
      }),
  };
}

const toExpression = ({ argument }: ProcedureCall): string => /^\(\s*\)$/.test(argument) ? "NULL" : argument;
