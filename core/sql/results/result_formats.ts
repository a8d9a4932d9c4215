import { NodeError } from "../../base/errors.ts";
import type { ResultWriter } from "./result_writer.ts";
import { ApiResultWriter } from "./api_result_writer.ts";
import { JsonEncoder } from "./json_encoder.ts";
import { MsgpackEncoder } from "./msgpack_encoder.ts";
import type { ResultFormat, RowShape } from "../values.ts";

/** A writer factory for each format. Protocols add their own formats in `net/node/sql_additions.ts`. */
export type ResultFormats = { readonly [format: ResultFormat]: (rowShape: RowShape) => ResultWriter };

/** The HTTP API's formats, which nodes also use with each other. */
export const API_FORMATS: ResultFormats = {
  json: (rowShape) => new ApiResultWriter(new JsonEncoder(), rowShape),
  msgpack: (rowShape) => new ApiResultWriter(new MsgpackEncoder(), rowShape),
};

/** A session's result writers. They are reused, so each response allocates only its own bytes. */
export class ResultWriters {
  readonly #formats: ResultFormats;
  readonly #writers = new Map<string, ResultWriter>();

  constructor(formats: ResultFormats = API_FORMATS) {
    this.#formats = formats;
  }

  /**
   * @returns an empty writer, which is valid until the next call for the same format
   * @throws NodeError if the format exists only in newer versions
   */
  get(format: ResultFormat, rowShape: RowShape): ResultWriter {
    const name = rowShape === "objects" ? `${format} objects` : format;
    let writer = this.#writers.get(name);
    if (writer === undefined) {
      const make = this.#formats[format];
      if (make === undefined) throw unknownFormat(format);
      this.#writers.set(name, writer = make(rowShape));
    }
    writer.clear();
    return writer;
  }
}

function unknownFormat(format: ResultFormat): NodeError {
  return new NodeError(
    "statement_refused",
    `Cannot run the statement: this node does not support the result format ${format}; upgrade it`,
  );
}
