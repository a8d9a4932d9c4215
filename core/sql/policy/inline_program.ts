import type { SqlWithOptions } from "../../sql_text/statement_options.ts";
import type { SqlSession } from "../sql_session.ts";
import { areJsonCallsShort, JSON_FUNCTIONS } from "./inline_json.ts";

/**
 * The maximum SQL length and compiled program length of a statement that runs inline (on the main thread).
 * Longer statements take milliseconds to compile, and every session would have to compile them.
 */
export const TEXT_LENGTH_MAX = 1_000;
const PROGRAM_LENGTH_MAX = 500;
/**
 * Statements may run inline only if their database has at most this many schema objects. A session loads the
 * schema when it opens and after each schema change, at about 100 objects per millisecond.
 */
const SCHEMA_SIZE_MAX = 500;

/**
 * The virtual machine operations (https://sqlite.org/opcode.html) that may run inline. Examples are an index
 * step, a comparison and a row change. Each takes only a few microseconds. The list excludes:
 * - function calls, because most functions can run arbitrarily long
 * - `Count` and `Clear`, which scan a whole table in one step
 * - `RowData`, which drives recursive queries without ORDER BY
 * - virtual tables
 */
const INLINE_OPERATIONS = words(`
  Init Goto Halt Transaction Noop Explain Trace Once Close Gosub Return BeginSubrtn InitCoroutine
  EndCoroutine Yield Jump Compare Permutation OpenRead ReopenIdx OpenDup OpenEphemeral OpenPseudo
  NullRow Rewind Last Next Prev SeekRowid NotExists SeekGE SeekGT SeekLE SeekLT Found NotFound
  NoConflict IfNoHope SeekHit SeekScan DeferredSeek FinishSeek IdxGE IdxGT IdxLE IdxLT IdxRowid Rowid
  Column Offset Sequence ResultRow MakeRecord Affinity TypeCheck Integer Int64 Real String
  String8 Blob Null SoftNull Variable Move Copy SCopy IntCopy Cast RealAffinity MustBeInt CollSeq
  Concat Add Subtract Multiply Divide Remainder BitAnd BitOr BitNot ShiftLeft ShiftRight AddImm And Or
  Not IsTrue IsType If IfNot IsNull NotNull ZeroOrNull IfNullRow Eq Ne Lt Le Gt Ge ElseEq IfPos
  IfNotZero DecrJumpZero OffsetLimit IfSmaller SorterOpen SorterInsert SorterSort SorterData
  SorterNext SorterCompare Sort ResetSorter IdxInsert IdxDelete Insert NewRowid Delete ResetCount
  OpenWrite HaltIfNull MemMax RowSetAdd RowSetRead RowSetTest FkCheck FkCounter FkIfZero
  ClrSubtype IfEmpty Program Param
`);
const FUNCTION_OPERATIONS = words("Function PureFunc");
/**
 * SQLite's functions that cost no more than arithmetic or a NOCASE comparison on the same values. See also
 * `AddedFunction.place`.
 */
const INLINE_FUNCTIONS = words(`
  current_timestamp current_date current_time date time datetime julianday unixepoch abs sign round random typeof
  lower upper
`);
const AGGREGATE_OPERATIONS = words("AggStep AggStep1 AggFinal AggValue");
/** Aggregates that only add, compare or append. `group_concat` stops at the value limit. See also `inline_growth.ts`. */
const INLINE_AGGREGATES = words("count sum total avg min max group_concat string_agg json_group_array");

/** Column indexes in the output of EXPLAIN. */
const ADDRESS_COLUMN = 0;
const OPCODE_COLUMN = 1;
const P4_COLUMN = 5;
/** The column index of a step's description in the output of EXPLAIN QUERY PLAN. */
const DETAIL_COLUMN = 3;
const TEXT = new TextDecoder();

/**
 * Whether every operation in the statement's program takes only microseconds. The number of operations
 * depends on the data, so the caller must limit it. Must be called inside `guard`.
 *
 * @throws NodeError, SqliteError
 */
export function canRunInline(session: SqlSession, statement: SqlWithOptions): boolean {
  if (statement.sql.length > TEXT_LENGTH_MAX) return false;
  const schemaSize = session.internal(
    "SELECT COUNT(*) FROM sqlite_schema",
    [],
    (row) => row.columnInteger(0),
  );
  if (Number(schemaSize) > SCHEMA_SIZE_MAX) return false;
  return hasOnlyInlineOperations(session, statement) && !isRecursive(session, statement);
}

/** Returns the EXPLAIN of a statement. It keeps MySQL's rules and dqlite's settings, which change the program. */
export function explaining({ sql, options }: SqlWithOptions, verb = "EXPLAIN"): SqlWithOptions {
  const { hasMysqlRules, dqliteSettings } = options ?? {};
  return { sql: `${verb} ${sql}`, options: { hasMysqlRules, dqliteSettings } };
}

function hasOnlyInlineOperations(session: SqlSession, statement: SqlWithOptions): boolean {
  return session.use(explaining(statement), ({ engine, facts }) => {
    // Only new sessions load edited statistics, so a replay could use different query plans.
    if (facts.changedTables.some((table) => table.startsWith("sqlite_stat"))) return false;
    // MySQL's rules can change a statement's triggers, and a setting that recompiles every statement.
    const programsMax = statement.options?.hasMysqlRules ? 1 : Infinity;
    const jsonCalls: string[] = [];
    let programs = 0;
    for (let length = 1; engine.step(); length++) {
      const opcode = TEXT.decode(engine.columnText(OPCODE_COLUMN));
      // For a function, the operand is its name and its argument count in parentheses.
      const name = TEXT.decode(engine.columnText(P4_COLUMN)).replace(/\(.*$/, "");
      // The program of each trigger and foreign key action follows, with its own addresses.
      if (engine.columnInteger(ADDRESS_COLUMN) === 0) programs++;
      // `isRecursive` cannot see into those programs. Every recursive query has this operation.
      if (programs > 1 && opcode === "OpenPseudo") return false;
      const isCall = FUNCTION_OPERATIONS.has(opcode) || opcode === "AggStep";
      if (isCall && JSON_FUNCTIONS.has(name)) jsonCalls.push(name);
      else if (!isInlineOperation(session, opcode, name)) return false;
      if (length > PROGRAM_LENGTH_MAX || programs > programsMax) return false;
    }
    return areJsonCallsShort(session, statement.sql, jsonCalls);
  });
}

/** A recursive query can build and compare many long strings without reading a page. */
function isRecursive(session: SqlSession, statement: SqlWithOptions): boolean {
  return session.use(explaining(statement, "EXPLAIN QUERY PLAN"), ({ engine }) => {
    while (engine.step()) if (TEXT.decode(engine.columnText(DETAIL_COLUMN)) === "RECURSIVE STEP") return true;
    return false;
  });
}

function isInlineOperation(session: SqlSession, opcode: string, functionName: string): boolean {
  if (INLINE_OPERATIONS.has(opcode)) return true;
  if (FUNCTION_OPERATIONS.has(opcode)) {
    return INLINE_FUNCTIONS.has(functionName) || session.inlineFunctions.has(functionName);
  }
  return AGGREGATE_OPERATIONS.has(opcode) && INLINE_AGGREGATES.has(functionName);
}

export function words(text: string): ReadonlySet<string> {
  return new Set(text.trim().split(/\s+/));
}
