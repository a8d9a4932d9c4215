import assert from "node:assert/strict";
import { FileDecoder } from "../../common/file_encoding.ts";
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

Deno.test("encoding errors name the dialog's list instead of --encoding", () => {
  const cases = [["e9", undefined], ["6100", undefined], ["fffe6100", "windows-1252"]] as const;
  for (const [hex, encoding] of cases) {
    const bytes = Uint8Array.fromHex(`${hex}0a`);
    assert.throws(
      () => new FileDecoder(bytes, { encoding }).decode(bytes),
      ({ message }: Error) => /choose (its encoding|Unicode)$/.test(withoutFlags(message)),
    );
  }
});
