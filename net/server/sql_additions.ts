/** What protocols add wherever SQL runs: formats of answers, and functions. */
import { type AnswerFormats, API_FORMATS } from "../../core/sql/answers/answer_formats.ts";
import { DqliteAnswerWriter } from "../protocols/dqlite/answer_writer.ts";
import { CallAnswerWriter } from "../protocols/dqlite/call_answer_writer.ts";
import { TableWriter } from "../protocols/line/answer_writer.ts";
import { CsvAnswerWriter } from "./http/csv_answer_writer.ts";
import { ProcedureAnswerWriter } from "./http/procedure_answer_writer.ts";
import { HranaAnswerWriter, PlainAnswerWriter } from "../protocols/hrana/answer_writer.ts";
import { MysqlAnswerWriter } from "../protocols/mysql/packets/answer_writer.ts";
import { MYSQL_FUNCTIONS, sleptMs } from "../protocols/mysql/functions/mysql_functions.ts";

const formats: AnswerFormats = {
  ...API_FORMATS,
  csv: () => new CsvAnswerWriter(),
  procedure_json: () => new ProcedureAnswerWriter("json"),
  procedure_msgpack: () => new ProcedureAnswerWriter("msgpack"),
  dqlite: () => new DqliteAnswerWriter(),
  dqlite_call: () => new CallAnswerWriter(),
  line_table: () => new TableWriter(),
  hrana: () => new HranaAnswerWriter("result"),
  hrana_cursor: () => new HranaAnswerWriter("cursor"),
  hrana_plain: () => new PlainAnswerWriter(),
  mysql: () => new MysqlAnswerWriter(false),
  mysql_prepared: () => new MysqlAnswerWriter(true),
};

export const SQL_ADDITIONS = { formats, functions: MYSQL_FUNCTIONS, sleptMs };
