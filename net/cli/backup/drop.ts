import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { isConfirmed } from "../terminal/confirmation.ts";

export const DROP = clientCommand({
  name: "drop",
  summary: "delete a database",
  args: [DATABASE_ARGUMENT],
  options: [{ kind: "boolean", name: "yes", default: false, help: "do not ask for confirmation" }],
  examples: ["walraft drop shop-test", "walraft drop shop-test --yes"],
  notes:
    `On a terminal, the command asks for confirmation. It ignores WALRAFT_DATABASE, so you must name the database.
A dropped database can be recovered only from an archive (serve --archive) or a backup.`,
  needsNamedDatabase: true,
  async run({ database, yes, urls, timeoutMs }, { client, input, output, signal }) {
    if (!yes && input.isTerminal && output.isErrorTerminal) {
      output.stderr(`Drop the database ${database} at ${urls.join(", ")}? [y/N] `);
      if (!await isConfirmed(input)) throw new Error(`${database} was not dropped`);
    }
    const { index, movedFrom } = await client.dropDatabase(database, { timeoutMs, signal });
    output.stdout(`${database}: dropped, index ${index}\n`);
    if (movedFrom !== undefined) {
      output.stderr(
        `${database} was moved here from cluster ${movedFrom}. Its former clusters keep its data in their archives ` +
          "until that expires, and in any unreleased copy, which walraft fleet lists\n",
      );
    }
    return EXIT.ok;
  },
});
