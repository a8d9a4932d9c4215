import assert from "node:assert/strict";
import { typeOption } from "../../tabular/column_types.ts";
import { withoutFlags } from "./without_flags.ts";

Deno.test("import notes name the dialog's controls instead of command-line options", () => {
  for (const name of ["day", "Mira's day"]) {
    assert.equal(withoutFlags(`use the type text (${typeOption(name, "text")})`), "use the type text");
    assert.equal(withoutFlags(`or use ${typeOption(name, "date")} here`), "or choose the type date here");
  }
  assert.equal(withoutFlags("row 1 has names; if it is data, use --header false"), "row 1 has names");
  assert.equal(withoutFlags('line 2 has "a; --header b"'), 'line 2 has "a; --header b"');
});
