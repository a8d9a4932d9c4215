import { EXIT } from "../command.ts";
import { clientCommand, UPLOAD } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";

export const CREATE = clientCommand({
  name: "create",
  summary: "create a database, either empty or from a template",
  args: [DATABASE_ARGUMENT],
  options: [
    { kind: "text", name: "from", value: "TEMPLATE", help: "the database to copy" },
    {
      kind: "boolean",
      name: "if-not-exists",
      default: false,
      help: "succeed if the database already exists",
    },
  ],
  examples: ["walraft create shop", "walraft create team-green --from template"],
  notes:
    `Any database can be a template. The new database gets its schema, rows, migration history and modules.
Unlike a branch, it starts with no jobs, cached values or idempotency keys, and its timers start from now.`,
  needsNamedDatabase: true,
  timeout: { ...UPLOAD, help: "time limit for the whole copy" },
  async run({ database, from, ifNotExists, timeoutMs }, { client, output, signal }) {
    const { created, index } = await client.createDatabase(database, {
      from,
      ifNotExists,
      timeoutMs,
      signal,
    });
    const source = from === undefined ? "" : ` from ${from}`;
    output.stdout(`${database}: ${created ? `created${source}, index ${index}` : "already exists"}\n`);
    return EXIT.ok;
  },
});
