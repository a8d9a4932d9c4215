import { equal } from "node:assert/strict";
import { TableWriter } from "./result_writer.ts";

const UTF8 = new TextEncoder();

Deno.test("TableWriter escapes newlines and control characters, and distinguishes REAL from INTEGER", () => {
  const writer = new TableWriter();
  writer.beginRows(["a", "b\n", "c"].map((name) => ({ name, declaredType: undefined })));
  writer.startRow();
  writer.text(UTF8.encode("é\n\x1b[31m"));
  writer.real(3);
  writer.integer(2n ** 60n);
  writer.startRow();
  writer.null();
  writer.real(-0);
  writer.blob(new Uint8Array([0, 255]));
  writer.endRows();
  writer.outcome(0, 0);
  writer.outcome(1, 7);
  const expected =
    "a|b␊|c\né␊␛[31m|3.0|1152921504606846976\nNULL|-0.0|x'00ff'\n\nchanges|last_insert_rowid\n1|7\n";
  equal(new TextDecoder().decode(writer.take().bytes), expected);
  equal(writer.length, 0);
});
