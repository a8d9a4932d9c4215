/** Adapts a session to the functions through which `evidence/` reads a database. */
import type { Instruction } from "./evidence/program_flow.ts";
import type { Explain } from "./evidence/table_catalog.ts";
import type { TextQuery } from "../../sql_text/table_references.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import type { EngineStatement } from "../engine.ts";
import { explaining } from "../policy/inline_program.ts";
import { isOrdinary, type SqlSession } from "../sql_session.ts";

const UTF8 = new TextDecoder();
const textOf = (row: EngineStatement, column: number): string => UTF8.decode(row.columnText(column));

export function textQueryIn(session: SqlSession): TextQuery {
  return (sql, parameters) =>
    session.examine(
      sql,
      parameters,
      (row) => Array.from({ length: row.columnCount() }, (_, at) => textOf(row, at)),
    );
}

export function explainIn(session: SqlSession): Explain {
  return (statement) => {
    try {
      return session.withoutQuotedTexts(() => session.use(explaining(statement), programOf));
    } catch (error) {
      if (isOrdinary(error) && !session.isStopped && session.connection.failure === undefined) {
        return undefined;
      }
      throw error;
    }
  };
}

function programOf({ engine }: CompiledStatement): Instruction[] {
  const program: Instruction[] = [];
  const operand = (column: number): number => Number(engine.columnInteger(column));
  while (engine.step()) {
    const opcode = textOf(engine, 1);
    // Other instructions have a constant there, which can be large.
    const p4 = /^(?:Function|PureFunc|AggStep1?|NoConflict)$/.test(opcode) ? textOf(engine, 5) : "";
    program.push({ opcode, p1: operand(2), p2: operand(3), p3: operand(4), p4, p5: operand(6) });
  }
  return program;
}
