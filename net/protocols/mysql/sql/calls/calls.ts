/** Translates function calls. A function that has no translation is passed to SQLite. */
import { syntaxFailure, unsupported } from "../../failure.ts";
import { PREFIX } from "../../functions/mysql_functions.ts";
import { BIGINT, UNKNOWN } from "../../values/types.ts";
import { compile } from "../expressions/compiler.ts";
import { asString, forSqlite } from "../expressions/conversions.ts";
import { stringLiteral } from "../expressions/literal_values.ts";
import { asRead, onInstants } from "../expressions/session_zone.ts";
import { builtIn, notInSchema, type Value } from "../expressions/value.ts";
import type { Call, Expression } from "../grammar/expression_tree.ts";
import { keyOf, toBinary, toText } from "../literals.ts";
import { callsOutsideBranches, deferredCall, defersLocks, LOCK_FUNCTION } from "../lock_calls.ts";
import type { LockCall } from "../parameter_sources.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { isAggregate, translateAggregate } from "./aggregates.ts";
import { type CallForm, wrongCount } from "./call_form.ts";
import { CONTROL_CALLS } from "./control.ts";
import { checkedArguments, checkedResult } from "./date_checks.ts";
import { DATE_CALLS } from "./dates.ts";
import { withoutDroppedDay } from "./extracted_days.ts";
import { translateMatch } from "./full_text.ts";
import { JSON_CALLS, withArrow } from "./json.ts";
import { NUMBER_CALLS } from "./numbers.ts";
import { TEXT_CALLS } from "./text.ts";
import { guardedCall } from "./call_guards.ts";

const FORMS: ReadonlyMap<string, CallForm> = new Map(Object.entries({
  ...CONTROL_CALLS,
  ...DATE_CALLS,
  ...NUMBER_CALLS,
  ...TEXT_CALLS,
  ...JSON_CALLS,
}));

/** No SQLite build accepts more arguments than this. Several times as many would overflow the stack. */
const ARGUMENTS_MAX = 32_767;

export function translateCall(writer: SqlWriter, call: Call): Value {
  const { name } = call;
  if (call.values.length > ARGUMENTS_MAX) throw unsupported(`${name} with ${call.values.length} arguments`);
  const replaced = withoutDroppedDay(writer, call);
  if (replaced !== undefined) return compile(writer, replaced);
  const value = connectionCall(writer, call) ??
    (isAggregate(call) ? translateAggregate(writer, call) : scalarCall(writer, withArrow(call)));
  if (writer.isDefinition && value.sql.includes(PREFIX)) throw notInSchema(name);
  return value;
}

function scalarCall(writer: SqlWriter, { name, values: nodes }: Call): Value {
  const values = nodes.flatMap((node) =>
    node.kind === "interval"
      ? [compile(writer, node.amount), stringLiteral(writer, node.unit)]
      : [compile(writer, node)]
  );
  if (name === "MATCH_AGAINST") return translateMatch(writer, nodes, values);
  const form = FORMS.get(name);
  if (form === undefined) {
    return builtIn(
      UNKNOWN,
      sqliteName(name),
      ...values.map((value) => forSqlite(writer, value)),
    );
  }
  if (values.length < form.count[0] || values.length > form.count[1]) throw wrongCount(name);
  return onInstants(
    writer,
    name,
    values,
    (own) => {
      const result = form.translate(writer, checkedArguments(writer, name, own));
      return guardedCall(writer, name, own, checkedResult(writer, name, own, result));
    },
  );
}

/** Lowercases ASCII letters only, because the name is a binary string. */
export function sqliteName(name: string): string {
  return name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/** Translates a function that depends on the connection or the statement. Returns undefined for other functions. */
function connectionCall(writer: SqlWriter, call: Call): Value | undefined {
  const { name, values } = call;
  const [first] = values;
  if (name === "VALUES" && writer.isUpsert) {
    if (first?.kind !== "column" || values.length > 1) throw syntaxFailure("VALUES() takes a column name");
    const { type } = compile(writer, first);
    const value = { sql: `excluded.${first.path.at(-1)!.text}`, type };
    return asRead(writer, value, writer.scope.column("excluded", keyOf(first.path.at(-1)!.text))?.column);
  }
  if (LOCK_FUNCTION.test(name)) return { sql: lockCall(writer, call), type: BIGINT };
  if (name === "LAST_INSERT_ID" && first !== undefined) {
    throw unsupported("LAST_INSERT_ID with an argument, except in SET column = LAST_INSERT_ID(value),");
  }
  if (first !== undefined) return undefined;
  // The database name can be a literal, because a prepared statement stays bound to its database.
  if (name === "DATABASE" || name === "SCHEMA") return stringLiteral(writer, toBinary(writer.facts.database));
  return writer.fact(name);
}

function lockCall(writer: SqlWriter, { name, values, start = 0 }: Call): string {
  if (writer.isDefinition) throw notInSchema(name);
  writer.defersLocks ??= defersLocks(writer.statement.tokens);
  writer.locksOutsideBranches ??= new Set(callsOutsideBranches(writer.statement.tokens));
  const plain = values.map(lockArgument);
  const isPlain = plain.every((value) => value !== undefined);
  if (!isPlain && !writer.defersLocks) {
    throw unsupported(`${name} with computed arguments in this statement (call it in a separate one)`);
  }
  const call: LockCall = {
    lock: name,
    start,
    isDeferred: writer.defersLocks,
    isInBranch: !writer.locksOutsideBranches.has(start),
    values: isPlain ? plain : undefined,
  };
  if (!call.isDeferred) return writer.placeholder(call);
  const { columnCount } = writer;
  const texts = values.map((node) => asString(writer, compile(writer, node)).sql);
  // A call has one result for the whole statement.
  if (writer.columnCount > columnCount) throw unsupported(`${name} with a column in its arguments`);
  return deferredCall(writer.placeholder(call), start, texts);
}

function lockArgument(node: Expression): NonNullable<LockCall["values"]>[number] | undefined {
  if (node.kind === "string") return toText(node.text) ?? node.text;
  if (node.kind === "number") return node.text;
  if (node.kind === "parameter") return { value: Number(node.text) };
  const negated = node.kind === "operator" && node.name === "NEGATE" ? node.operands[0] : undefined;
  return negated?.kind === "number" ? `-${negated.text}` : undefined;
}
