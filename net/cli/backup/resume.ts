import { isWalraftError } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { isConfirmed } from "../terminal/confirmation.ts";

export const RESUME = clientCommand({
  name: "resume",
  summary: "let a paused copy run its timers and jobs",
  args: [DATABASE_ARGUMENT],
  options: [{
    kind: "boolean",
    default: false,
    name: "yes",
    help: "do not ask if end users' claims can select the database",
  }],
  examples: ["walraft resume shop-test"],
  notes:
    `A branch or a restored copy starts paused. It runs no timers, and neither patterns such as customer-* nor
sign-in claims select it. After this command, overdue timers run, and workers take its pending jobs.`,
  async run({ database, yes, timeoutMs }, { client, input, output, signal }) {
    const resume = (confirm: boolean): Promise<boolean> =>
      client.database(database).resume({ confirm, timeoutMs, signal });
    const wasPaused = await resume(yes).catch(async (error) => {
      if (!isWalraftError(error, "bad_request") || error.details.field !== "confirm") throw error;
      const question = `End users whose claim selects ${database} will be able to call its procedures.`;
      if (!input.isTerminal || !output.isErrorTerminal) {
        throw new Error(`${question} Nothing was resumed; pass --yes to confirm`);
      }
      output.stderr(`${question} Resume it? [y/N] `);
      if (!await isConfirmed(input)) throw new Error("Nothing was resumed");
      return await resume(true);
    });
    output.stdout(`${database}: ${wasPaused ? "resumed" : "not paused"}\n`);
    return EXIT.ok;
  },
});
