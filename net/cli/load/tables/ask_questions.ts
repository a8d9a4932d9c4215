/** Resolves ambiguities in a file by prompting on a terminal. Without a terminal, the load fails. */
import { type Question, type ReadOptions, withResponse } from "../../../tabular/tabular_types.ts";
import type { CommandContext } from "../../command.ts";
import { visible } from "../../../common/visible_text.ts";
import { optionFor } from "./table_options.ts";
import { readLines } from "../../terminal/read_lines.ts";

/**
 * @param name the file name for messages
 * @returns `given` with the options that the user chose. Throws if there is no terminal.
 */
export async function askQuestions(
  questions: readonly Question[],
  name: string,
  { input, output }: Pick<CommandContext, "input" | "output">,
  given: ReadOptions = {},
): Promise<ReadOptions> {
  if (!input.isTerminal || !output.isErrorTerminal) {
    const all = questions.map(({ option, text, choices }) => `${text}; use ${optionFor(option, choices)}`);
    throw new Error(`Cannot load ${name}: ${all.join("\nAlso: ")}`);
  }
  const lines = readLines(input.bytes());
  let responses = given;
  try {
    for (const question of questions) {
      const value = await ask(question, lines, output);
      responses = withResponse(responses, question.option, value);
    }
  } finally {
    await lines.return(undefined);
  }
  return responses;
}

async function ask(
  { text, choices }: Question,
  lines: AsyncGenerator<string>,
  output: CommandContext["output"],
): Promise<string> {
  const list = choices.map(({ meaning }, i) => `  ${i + 1}  ${visible(meaning)}\n`).join("");
  output.stderr(`${visible(text)}\n${list}`);
  for (;;) {
    output.stderr(`1 to ${choices.length}? `);
    const { done, value } = await lines.next();
    if (done) throw new Error("Cannot continue without an answer");
    const choice = choices[Number(value.trim()) - 1] ?? choices.find((each) => each.value === value.trim());
    if (choice !== undefined) return choice.value;
  }
}
