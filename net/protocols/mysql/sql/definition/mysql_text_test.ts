import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { inMysql } from "./mysql_text.ts";
import { noteOf, noteText } from "./notes.ts";

Deno.test("stored SQL keeps its meaning in MySQL", () => {
  for (
    const [sqlite, mysql] of [
      [
        `SELECT t.a || 'x\\' || f(b||c) AS "n" FROM t`,
        "SELECT CONCAT(t.a, 'x\\\\', f(CONCAT(b, c))) AS `n` FROM t",
      ],
      [
        "1 + `t`.`a` || CASE WHEN a THEN b || c END = d | 2",
        "1 + CONCAT(`t`.`a`, CASE WHEN a THEN CONCAT(b, c) END) = d | 2",
      ],
      ["j ->> '$.a' || x'00' || length(a)", "CONCAT(j ->> '$.a', x'00', char_length(a))"],
      ["a > CAST(5 AS NUMERIC)", "a > 5"],
    ] as const
  ) strictEqual(inMysql(sqlite), mysql);
});

Deno.test("a stored note of version 1 stays readable, and loses its source if the SQL changes", () => {
  const golden =
    "/* walraft mysql 1 eyJjb2x1bW5zIjpbeyJuYW1lIjoiMSIsImRlY2xhcmVkIjoiaW50In1dLCJzb3VyY2UiOiJTRUxFQ1QgMSIsImNoZWNrc3VtIjoxNzE5NjEzODUxfQ== */";
  const note = { columns: [{ name: "1", declared: "int" }], source: "SELECT 1", checksum: 1719613851 };
  strictEqual(noteText(note), golden);
  deepStrictEqual(noteOf(`CREATE VIEW v AS ${golden} SELECT 1`), note);
  strictEqual(noteOf(`${golden} SELECT 2`)!.source, undefined);
  for (const json of ["null", "{", '{"columns":3}', '{"source":1}']) {
    strictEqual(noteOf(`/* walraft mysql 1 ${btoa(json)} */`), undefined);
  }
});
