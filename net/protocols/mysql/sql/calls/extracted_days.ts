/** For a unit such as DAY_HOUR, MySQL reads the value as a time, and many functions then omit their date. */
import { type Call, type Expression, word } from "../grammar/expression_tree.ts";
import { compile } from "../expressions/compiler.ts";
import type { SqlWriter } from "../sql_writer.ts";

/** The functions that keep the day. TIMESTAMP does so only with two arguments. */
const KEEPS_DAY = /^(?:DATE_(?:ADD|SUB)|(?:ADD|SUB)(?:DATE|TIME)|TIMESTAMPADD|STR_TO_DATE|NULLIF|VALUES)$/;

/** Returns the expression that MySQL evaluates for a call to EXTRACT, or undefined if the call needs no change. */
export function withoutDroppedDay(writer: SqlWriter, call: Call): Expression | undefined {
  const [unit, date] = call.values;
  if (call.name !== "EXTRACT" || unit?.kind !== "string" || !unit.text.startsWith("DAY_")) return undefined;
  if (writer.isPortable || !dropsDay(date!) || !compile(writer, date!).type.kind.startsWith("date")) {
    return undefined;
  }
  const extract = (branch: Expression): Expression => ({ ...call, values: [unit, branch] });
  if (date!.kind === "case") {
    const branches = date!.branches.map(([condition, result]) => [condition, extract(result)] as const);
    return { ...date!, branches, otherwise: date!.otherwise && extract(date!.otherwise) };
  }
  if (date!.kind === "call" && date!.name === "IF") {
    return { ...date!, values: date!.values.map((each, at) => at === 0 ? each : extract(each)) };
  }
  return {
    ...call,
    values: [word(unit.text === "DAY_HOUR" ? "HOUR" : unit.text.replace("DAY", "HOUR")), date!],
  };
}

/** Whether a date, or any of its branches, loses its day. */
function dropsDay(date: Expression | undefined): boolean {
  if (date?.kind === "case") {
    return dropsDay(date.otherwise) || date.branches.some(([, result]) => dropsDay(result));
  }
  if (date?.kind !== "call") return date?.kind === "cast";
  if (date.name === "IF") return date.values.slice(1).some(dropsDay);
  return date.name === "TIMESTAMP" ? date.values.length === 1 : !KEEPS_DAY.test(date.name);
}
