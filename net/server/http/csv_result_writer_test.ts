import assert from "node:assert/strict";
import { appFixture, headerOf, request } from "../../../tests/support/http_fixture.ts";
import { CsvResultWriter } from "./csv_result_writer.ts";

Deno.test("CsvResultWriter distinguishes NULL from an empty string and quotes where necessary", () => {
  const writer = new CsvResultWriter();
  const text = (value: string) => writer.text(new TextEncoder().encode(value));
  writer.beginRows(["id", "a,b"].map((name) => ({ name, declaredType: undefined })));
  writer.startRow();
  writer.integer(9223372036854775807n);
  writer.null();
  writer.startRow();
  writer.real(3);
  text("");
  writer.startRow();
  writer.blob(Uint8Array.of(0, 255));
  text('say "Zoë"\n');
  writer.endRows();
  const result = new TextDecoder().decode(writer.take().bytes);
  assert.equal(result, 'id,"a,b"\r\n9223372036854775807,\r\n3.0,""\r\nx\'00ff\',"say ""Zoë""\n"\r\n');
});

Deno.test("a query returns CSV if the accept header lists it first", async () => {
  const fixture = appFixture();
  const formats = [];
  const body = `{"sql":"SELECT 1"}`;
  const target = "/v1/databases/main/query";
  for (
    const accept of [
      "text/csv",
      "text/csv, application/json;q=0.5",
      "application/json, text/csv",
      "text/csv;q=0",
    ]
  ) {
    const response = await fixture.app(request({ method: "POST", target, headers: { accept }, body }));
    formats.push([fixture.node.queries.at(-1)?.format, headerOf(response, "content-type")?.split(";")[0]]);
  }
  const [csv, json] = [["csv", "text/csv"], ["json", "application/json"]];
  assert.deepEqual(formats, [csv, csv, json, json]);
});
