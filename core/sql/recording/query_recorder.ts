import { NodeError } from "../../base/errors.ts";
import { type EngineStatement, ResultCode, SqliteError } from "../engine.ts";
import { isOrdinary, type SqlSession } from "../sql_session.ts";
import type { EncodedFields, SqlParameters } from "../values.ts";
import type { ViewFiles } from "../view_files.ts";
import type { MarkKey } from "./cell_marks.ts";
import { type Access, accessOf, readOperation } from "./opcodes.ts";
import type { PageCopies } from "./page_copies.ts";
import type { PageRecording, ReadSet } from "./page_recording.ts";

export interface RecordedQuery {
  readonly fields: EncodedFields;
  /** The result depends only on the schema and on these cells. Undefined if it may depend on any page. */
  readonly reads: ReadSet | undefined;
  /** The number of pages that the query read, if its cells were not recorded. */
  readonly scanPages: number | undefined;
}

/** The features that can reveal the file's layout, or run SQL that EXPLAIN does not show. */
const SEES_LAYOUT = /\b(pragma(\b|_)|dbstat|sqlite_dbpage|sqlite_offset|rtreecheck)/i;
/** A vector search is rewritten, so EXPLAIN on its text would show a different program. */
const SEARCHES_VECTORS = /\bvector_(top_k|distance)/i;
const DEFINITIONS = "SELECT sql, type = 'table' AND rootpage = 0 FROM sqlite_schema WHERE sql IS NOT NULL";
const TEXT = new TextDecoder();

interface SchemaFacts {
  readonly seesLayout: boolean;
  readonly hasVirtualTables: boolean;
}

/** Records the queries of one reader session, and decides whether each can be tracked by cell. */
export class QueryRecorder {
  readonly #session: SqlSession;
  readonly #files: ViewFiles;
  /** SQLite recompiles a statement whenever its plan may change, for example with its parameters. */
  readonly #programs = new WeakMap<EngineStatement, { access: Access; recompilations: number }>();
  #schema: SchemaFacts | undefined;

  constructor(session: SqlSession, files: ViewFiles) {
    this.#session = session;
    this.#files = files;
  }

  forgetSchema(): void {
    this.#schema = undefined;
  }

  /**
   * Runs a query on the session's current view, whose schema must be loaded.
   * @param key without it, the result depends on whole pages
   * @param mayInterrupt false for a procedure, which could observe the interruption
   */
  record(query: () => EncodedFields, copies: PageCopies, key?: MarkKey, mayInterrupt = false): RecordedQuery {
    const session = this.#session;
    const recording = session.guard(() =>
      this.#files.record(copies, key && !this.#schemaFacts().seesLayout ? key : undefined)
    );
    recording.mayInterrupt = mayInterrupt;
    try {
      const recorded = this.#run(query, recording);
      // A procedure can catch the error.
      if (!recording.mustRestart) return recorded;
    } catch (error) {
      if (!recording.mustRestart || session.isDead) throw error;
    }
    return this.record(query, copies);
  }

  #run(query: () => EncodedFields, recording: PageRecording): RecordedQuery {
    const session = this.#session;
    const { pragmaCount } = session.policy;
    session.volatileInput = undefined;
    session.hasReadRawPages = false;
    session.observe = this.#observe;
    try {
      const fields = query();
      if (session.volatileInput !== undefined) throw volatile(session.volatileInput);
      // A PRAGMA can read the header on page 1, which is not recorded.
      const mayReadHeader = session.hasReadRawPages || session.policy.pragmaCount > pragmaCount;
      const reads = mayReadHeader ? undefined : session.guard(() => recording.finish());
      return { fields, reads, scanPages: recording.isSplitting ? undefined : recording.pageCount };
    } finally {
      session.observe = undefined;
      this.#files.stopRecording();
    }
  }

  /** Each statement is its own transaction, so the file can change its appearance between two of them. */
  readonly #observe = <T>(
    statement: EngineStatement,
    sql: string,
    values: SqlParameters,
    run: () => T,
  ): T => {
    const recording = this.#files.recording!;
    if (SEES_LAYOUT.test(sql) || SEARCHES_VECTORS.test(sql)) this.#files.removeParts();
    let access: Access = "unknown";
    try {
      const result = run();
      // Explaining the statement afterward saves that work for a scan.
      if (recording.isSplitting) access = this.#accessOf(statement, sql, values);
      return result;
    } catch (error) {
      // Splitting adds a level to each tree, and SQLite reports a tree of more than 20 levels as corrupt.
      const isCorrupt = error instanceof SqliteError && error.primaryCode === ResultCode.corrupt;
      recording.mustRestart ||= isCorrupt && recording.hasSplit;
      throw error;
    } finally {
      if (access === "unknown") recording.stopSplitting();
      recording.hasProbed ||= access === "probes";
    }
  };

  #accessOf(statement: EngineStatement, sql: string, values: SqlParameters): Access {
    const recompilations = statement.recompilations();
    const known = this.#programs.get(statement);
    if (known?.recompilations === recompilations) return known.access;
    try {
      const program = this.#session.examine(`EXPLAIN ${sql}`, values, readOperation);
      const access = accessOf(program, this.#schemaFacts().hasVirtualTables);
      this.#programs.set(statement, { access, recompilations });
      return access;
    } catch (error) {
      // For example, the statement is itself an EXPLAIN.
      if (isOrdinary(error) && !this.#session.isStopped) return "unknown";
      throw error;
    }
  }

  #schemaFacts(): SchemaFacts {
    if (this.#schema !== undefined) return this.#schema;
    const facts = { seesLayout: false, hasVirtualTables: false };
    this.#session.examine(DEFINITIONS, [], (row) => {
      facts.seesLayout ||= SEES_LAYOUT.test(TEXT.decode(row.columnText(0)));
      facts.hasVirtualTables ||= row.columnInteger(1) === 1;
    });
    return this.#schema = facts;
  }
}

function volatile(input: string): NodeError {
  return new NodeError(
    "statement_refused",
    `Cannot keep the query up to date: it uses ${input}, so its result can change without a write; ` +
      "pass the value as a parameter, avoid cached values that expire, or send an ordinary query",
  );
}
