import { NodeError } from "../../base/errors.ts";
import type { ResultWriter } from "./result_writer.ts";
import { ApiResultWriter } from "./api_result_writer.ts";
import { JsonEncoder } from "./json_encoder.ts";
import { MsgpackEncoder } from "./msgpack_encoder.ts";
import type { ResultFormat, RowShape } from "../values.ts";

/** Makes a writer of each format; protocols add theirs (`net/server/sql_additions.ts`). */
export type ResultFormats = { readonly [format: ResultFormat]: (rowShape: RowShape) => ResultWriter };

/** Those of the HTTP API, which members also speak among themselves. */
export const API_FORMATS: ResultFormats = {
  json: (rowShape) => new ApiResultWriter(new JsonEncoder(), rowShape),
  msgpack: (rowShape) => new ApiResultWriter(new MsgpackEncoder(), rowShape),
};

/** The writers of a session, used again and again: an answer costs one allocation, its own bytes. */
export class ResultWriters {
  readonly #formats: ResultFormats;
  readonly #writers = new Map<string, ResultWriter>();

  constructor(formats: ResultFormats = API_FORMATS) {
    this.#formats = formats;
  }

  /**
   * @returns an empty writer, until the next call for the same format
   * @throws NodeError for a format that only later versions have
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
    `Cannot run the statement: its answer is wanted in the format ${format}, which this member does not know; upgrade it`,
  );
}
