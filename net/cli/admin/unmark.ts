import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";

export const UNMARK = clientCommand({
  name: "unmark",
  summary: "allow SQL writes to a database that was mounted (experimental)",
  args: [DATABASE_ARGUMENT],
  options: [],
  examples: ["walraft unmark shop"],
  notes:
    `A mount marks its databases as externally written, and the server then rejects SQL writes to them. This command
clears the mark until the next mount. It needs the admin role, and the database must not be mounted.

To stop using mount --files, drop the files' database, and then unmark each of the mount's other databases.

The next write may rebuild indexes with the server's functions. If the application replaces a built-in function or
collation, such as lower() or NOCASE, its queries can then miss rows until it runs REINDEX.`,
  needsNamedDatabase: true,
  async run({ database, timeoutMs }, { client, output, signal }) {
    const wasMarked = await client.database(database).unmark({ timeoutMs, signal });
    output.stdout(`${database}: ${wasMarked ? "unmarked" : "not marked"}; it accepts SQL writes\n`);
    return EXIT.ok;
  },
});
