/** The result formats and SQL functions that the protocols add to every executor. */
import { API_FORMATS, type ResultFormats } from "../../core/sql/results/result_formats.ts";
import { DqliteResultWriter } from "../protocols/dqlite/result_writer.ts";
import { TableWriter } from "../protocols/line/result_writer.ts";
import { CsvResultWriter } from "../server/http/csv_result_writer.ts";
import { ProcedureResultWriter } from "../server/http/procedure_result_writer.ts";
import { ROW_LINES, RowLinesWriter } from "../server/sessions/row_lines.ts";
import { HranaResultWriter, PlainResultWriter } from "../protocols/hrana/result_writer.ts";
import { MysqlResultWriter } from "../protocols/mysql/packets/result_writer.ts";
import { MYSQL_FUNCTIONS, sleptMs } from "../protocols/mysql/functions/mysql_functions.ts";

const formats: ResultFormats = {
  ...API_FORMATS,
  csv: () => new CsvResultWriter(),
  [ROW_LINES]: () => new RowLinesWriter(),
  procedure_json: () => new ProcedureResultWriter("json"),
  procedure_msgpack: () => new ProcedureResultWriter("msgpack"),
  dqlite: () => new DqliteResultWriter(),
  line_table: () => new TableWriter(),
  hrana: () => new HranaResultWriter("result"),
  hrana_cursor: () => new HranaResultWriter("cursor"),
  hrana_plain: () => new PlainResultWriter(),
  mysql: () => new MysqlResultWriter(false),
  mysql_prepared: () => new MysqlResultWriter(true),
};

export const SQL_ADDITIONS = { formats, functions: MYSQL_FUNCTIONS, sleptMs };
