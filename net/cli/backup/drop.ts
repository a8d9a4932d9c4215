import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT, URL_ARGUMENT } from "../connection/url_argument.ts";

export const DROP = clientCommand({
  name: "drop",
  summary: "delete a database",
  args: [URL_ARGUMENT, DATABASE_ARGUMENT],
  options: [],
  notes: "A dropped database can be recovered only from an archive (serve --archive) or a backup.",
  async run({ database, timeoutMs }, { client, output, signal }) {
    const { index } = await client.dropDatabase(database, { timeoutMs, signal });
    output.stdout(`${database}: dropped, index ${index}\n`);
    return EXIT.ok;
  },
});
