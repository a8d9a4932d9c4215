import assert from "node:assert/strict";
import * as fc from "fast-check";
import { ScriptStopped } from "./script_engine.ts";
import { scriptsOf } from "./script_file.ts";

const HOST = { ask: () => "{}", print: () => {}, shouldStop: () => false };
const EVALUATE = `function walraft(_, code) {
  try { return "=" + JSON.stringify((0, eval)(code)); } catch (error) { return "=" + JSON.stringify(error.name); }
}`;

/** @returns a function that evaluates an expression in QuickJS, and returns its value or the name of its error */
async function evaluator(): Promise<(code: string) => unknown> {
  const script = (await scriptsOf().open()).load(EVALUATE, HOST);
  return (code) => JSON.parse(script.run("", code).slice(1));
}

const DATE = `new Date("2026-07-01T23:30:00Z")`;

Deno.test("locale methods honor their locales and options", async () => {
  const evaluate = await evaluator();
  for (
    const [code, expected] of [
      [`${DATE}.toLocaleDateString("en-CA", { timeZone: "Asia/Tokyo" })`, "2026-07-02"],
      [`${DATE}.toLocaleDateString("de", { timeZone: "Nowhere" })`, "RangeError"],
      [`new Date(NaN).toLocaleString("de")`, "Invalid Date"],
      [`(1234.5).toLocaleString("en-US", { style: "currency", currency: "USD" })`, "$1,234.50"],
      [`(1).toLocaleString("en", { style: "currency" })`, "TypeError"],
      [`(1).toLocaleString("not a locale")`, "RangeError"],
      [`(1).toLocaleString(Array(1000).fill("en"))`, "RangeError"],
      [
        `[-0, NaN, 1234.5, 2n ** 64n, null].toLocaleString("de")`,
        "-0,NaN,1.234,5,18.446.744.073.709.551.616,",
      ],
      [`new Float64Array([0.5]).toLocaleString(undefined, { style: "percent" })`, "50%"],
      [`"i\\0".toLocaleUpperCase("tr") + "I".toLocaleLowerCase(["tr"])`, "İ\0ı"],
      [`["b", "a", "C", "ä"].sort((a, b) => a.localeCompare(b))`, ["a", "ä", "b", "C"]],
      [`["ä".localeCompare("z", "sv"), "10".localeCompare("9", "en", { numeric: true })]`, [1, 1]],
      [`[${DATE}.toLocaleDateString(), (1234.5).toLocaleString(), 5n.toLocaleString()]`, [
        "07/01/2026",
        "1234.5",
        "5",
      ]],
    ] as const
  ) assert.deepEqual(evaluate(code), expected, code);
});

Deno.test("date methods choose the same fields as Deno's", async () => {
  const evaluate = await evaluator();
  const choices: Intl.DateTimeFormatOptions[] = [
    {},
    { weekday: "long" },
    { month: "short", hour: "2-digit" },
    { minute: "numeric" },
    { timeZoneName: "short" },
    { era: "short" },
    { dateStyle: "full" },
    { timeStyle: "short" },
  ];
  for (const method of ["toLocaleString", "toLocaleDateString", "toLocaleTimeString"] as const) {
    for (const options of choices) {
      for (const locale of ["en-US", "ja"]) {
        let expected = "TypeError";
        try {
          expected = new Date(1e12)[method](locale, { ...options, timeZone: "UTC" });
        } catch { /* This method does not accept the given `dateStyle` or `timeStyle`. */ }
        const code = `new Date(1e12).${method}("${locale}", ${JSON.stringify(options)})`;
        assert.equal(evaluate(code), expected, code);
      }
    }
  }
});

Deno.test("localeCompare orders strings as Intl.Collator does", async () => {
  const evaluate = await evaluator();
  const { compare } = new Intl.Collator("en-US");
  const characters = Array.from({ length: 128 }, (_, code) => String.fromCharCode(code));
  const check = (list: string[]) =>
    assert.deepEqual(
      evaluate(`${JSON.stringify(list)}.sort((a, b) => a.localeCompare(b))`),
      list.sort(compare),
    );
  check(characters);
  const word = fc.string({ unit: fc.constantFrom(..."aAbB1 -_äÄ\u0308\u200dß"), maxLength: 4 });
  await fc.assert(fc.property(fc.array(word, { minLength: 10 }), check), { seed: 1, numRuns: 300 });
  check(Array.from({ length: 0x700 }, (_, code) => `${String.fromCharCode(code)}${"az"[code % 2]}`));
  for (
    const alphabet of [
      "иИйЙкеё\u0306\u0323 a",
      "sStßæaeéłlŀ·zþ",
      "アあぁかがー中一丁z",
      "اآأب\u0653\u0654אเกσςΣ",
    ]
  ) {
    const word = fc.string({ unit: fc.constantFrom(...alphabet), maxLength: 4 });
    await fc.assert(fc.property(fc.array(word, { minLength: 20 }), check), { seed: 1, numRuns: 50 });
  }
});

Deno.test("localeCompare does not call the host for each comparison of non-ASCII words", async () => {
  let checks = 0; // Every host call checks the time limit.
  const script = (await scriptsOf().open()).load(EVALUATE, { ...HOST, shouldStop: () => ++checks < 0 });
  const letters = [..."яблокéü中文"];
  const words = letters.flatMap((a) => letters.flatMap((b) => letters.map((c) => a + b + c)));
  script.run("", `${JSON.stringify(words)}.sort((a, b) => a.localeCompare(b))`);
  assert.ok(checks < 100, `${checks} checks`);
});

Deno.test("procedures use UTC and en-US regardless of the node's time zone and language", async () => {
  const code = `[${DATE}.getHours(), ${DATE}.getTimezoneOffset(), new Date(2026, 0, 1).toISOString(),
    Date.parse("1970-01-01T00:00"), ${DATE}.toLocaleTimeString("de"), (0.5).toLocaleString("zz")]`;
  const program = `import { scriptsOf } from ${JSON.stringify(import.meta.resolve("./script_file.ts"))};
    const script = (await scriptsOf().open()).load(${JSON.stringify(EVALUATE)}, { shouldStop: () => false });
    console.log(new Date(0).getHours() + script.run("", ${JSON.stringify(code)}));`;
  const { stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", program],
    cwd: import.meta.dirname!,
    env: { TZ: "America/New_York", LC_ALL: "de_DE.UTF-8" },
  }).output();
  assert.equal(
    new TextDecoder().decode(stdout),
    `19=[23,0,"2026-01-01T00:00:00.000Z",0,"23:30:00","0.5"]\n`,
    new TextDecoder().decode(stderr),
  );
});

Deno.test("a time limit that expires in a locale method stops the script", async () => {
  let isLate = false;
  const code = `function walraft() { try { "a".localeCompare("b", "de"); } catch { return "!{}"; } }`;
  const script = (await scriptsOf().open()).load(code, { ...HOST, shouldStop: () => isLate });
  isLate = true;
  assert.throws(() => script.run("", ""), ScriptStopped);
});
