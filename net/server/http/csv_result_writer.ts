import { DelimitedWriter } from "../../../core/sql/results/delimited_writer.ts";
import { csvField, formatReal } from "../../common/value_text.ts";

/** Writes query results as CSV (RFC 4180) with a header row. NULL is written as an empty cell. */
export class CsvResultWriter extends DelimitedWriter {
  constructor() {
    super({ delimiter: ",", lineEnd: "\r\n", null: "", real: formatReal, text: csvField });
  }
}
