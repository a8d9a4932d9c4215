import { deepEqual, equal, match, throws } from "node:assert/strict";
import { compact } from "./compact.ts";

const run = async (source: string): Promise<unknown> =>
  (await import(`data:text/javascript,${encodeURIComponent(source)}`)).default;

const EXPRESSIONS = [
  "[a + +b, a - -b, a++ + b, a - --b, 1 .toFixed(1), a < !--b, a-- > b, a / /2/.source, /x/ instanceof RegExp]",
  "[typeof a, a in [], a /* comment */ in [], void 0, (() => { return\n a })(), (() => { return /*\n*/ a })()]",
  "new class { static #x = 1; get #y() { return 2 } z = #y in this && this.#y }().z",
  "[' two  spaces // text', `  a\n   ${ a }  /* b */ ${ `${ b } ` }`, / +\\/ /.source]",
  "[await /a: b/.test('a: b'), { await: a }.await / 2 / b, (function* () { yield /a: b/.source })().next()]",
  "['ß😀', '\\ß', '\\\\ß', (é => é)(3), { 'ü': 1, ö: 2 }]",
  "[/^[^\\0-\\x7fй]$/, /^[😀-😎]$/u, /^😀+$/u, /^\\ß$/, /^\\\\ß$/].map((pattern) => " +
  "['й', 'ß', '\\\\ß', '😃', '😀😀'].map((text) => pattern.test(text)))",
];

Deno.test("compact() returns ASCII code that computes the same values", async () => {
  for (const expression of EXPRESSIONS) {
    const source = `let a = 7, b = 2; // «comment»\n  export default ${expression};`;
    match(compact(source), /^[\0-\x7f]*$/);
    deepEqual(await run(compact(source)), await run(source), expression);
  }
});

Deno.test("compact() keeps line breaks, source file names and license notices", () => {
  const source =
    "// core/a.ts\n/** Adds. */\nfunction add(a, b) {\n\n  // The sum.\n  return a + b;\n}\n/*! © A */";
  equal(compact(source), "// core/a.ts\nfunction add(a,b){\nreturn a+b;\n}\n/*! \\u00a9 A */");
});

Deno.test("compact() rejects a tagged template that it cannot convert to ASCII", () => {
  throws(() => compact("String.raw`é`"), /Cannot convert the tagged template `é` to ASCII/);
});
