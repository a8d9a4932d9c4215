import { deepStrictEqual, equal } from "node:assert/strict";
import { virtualTableOf } from "./virtual_table.ts";

Deno.test("virtualTableOf() finds the module and options only among the tokens", () => {
  const cases: readonly (readonly [sql: string, name: string, module: string, options: object])[] = [
    [`Docs USING FTS5(a, Content = "b c", columnsize=0)`, "Docs", "fts5", {
      content: "b c",
      columnsize: "0",
    }],
    [`IF NOT EXISTS main."using rtree" USING /* a */ 'fts5'(content='')`, "using rtree", "fts5", {
      content: "",
    }],
    ["t USING fts4(a, content=)", "t", "fts4", { content: "" }],
    [
      `t USING fts5(content /*, content=a */, "b, content=c", écontent, tokenize="x content=y")`,
      "t",
      "fts5",
      {
        tokenize: "x content=y",
      },
    ],
    ["t USING fts5(a, C = b, content_ = id, co = '', COL = 0, t = ascii, tokend = 1)", "t", "fts5", {
      content: "",
      content_rowid: "id",
      columnsize: "0",
      tokenize: "ascii",
      tokendata: "1",
    }],
    ["t USING fts5(a, contentl = 1, contentless_u = 1)", "t", "fts5", {
      contentless_delete: "1",
      contentless_unindexed: "1",
    }],
    ["t USING fts4(a, cont = b)", "t", "fts4", { cont: "b" }],
    ["t USING own(a CHECK (content = 1), f(b, content = 2))", "t", "own", {}],
    ["t USING dbstat", "t", "dbstat", {}],
  ];
  for (const [sql, name, module, options] of cases) {
    const expected = { name, module, options: new Map(Object.entries(options)) };
    deepStrictEqual(virtualTableOf(`create /**/ VIRTUAL TABLE ${sql}`), expected, sql);
  }
  equal(virtualTableOf("CREATE TABLE t (a) -- CREATE VIRTUAL TABLE t USING fts5"), undefined);
});
