import assert from "node:assert/strict";
import { CapturedOutput } from "../../../../tests/support/captured_context.ts";
import type { Question } from "../../../tabular/tabular_types.ts";
import { askQuestions } from "./ask_questions.ts";

const QUESTIONS: readonly Question[] = [
  {
    option: "dates",
    text: 'line 2 has "01/02/2024"',
    choices: [{ value: "dmy", meaning: "day first" }, { value: "mdy", meaning: "month first" }],
  },
  {
    option: "header",
    text: "row 1 may hold names",
    choices: [{ value: "true", meaning: "names" }, { value: "false", meaning: "values" }],
  },
];

function typed(text: string, isTerminal = true) {
  const bytes = () => new Response(text).body as ReadableStream<Uint8Array<ArrayBuffer>>;
  return { input: { isTerminal, bytes }, output: new CapturedOutput(80) };
}

Deno.test("askQuestions() accepts numbers and values, and asks again after invalid input", async () => {
  const context = typed("3\nmdy\n2\n");
  assert.deepEqual(await askQuestions(QUESTIONS, "a.csv", context), { dates: "mdy", header: false });
  assert.match(
    context.output.err,
    /01\/02\/2024"\n {2}1 {2}day first\n {2}2 {2}month first\n1 to 2\? 1 to 2\? row 1/,
  );
  await assert.rejects(askQuestions(QUESTIONS, "a.csv", typed("1\n")), /without an answer/);
});

Deno.test("askQuestions() lists the options if there is no terminal", async () => {
  await assert.rejects(
    askQuestions(QUESTIONS, "a.csv", typed("", false)),
    /^Error: Cannot load a\.csv: line 2 has "01\/02\/2024"; use --dates dmy \(day first\) or --dates mdy \(month first\)\nAlso: row 1/,
  );
});
