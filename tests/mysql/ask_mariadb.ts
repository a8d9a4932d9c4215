/**
 * Records the expected results from a MariaDB server, connecting as root without a password: `deno run -A
 * tests/mysql/ask_mariadb.ts PORT`. To add an expression or a table change, first add it to the JSON file
 * with any result.
 */
import { stateAfter } from "./alter_state.ts";
import { PacketClient } from "./packet_client.ts";

/** Replaces every recorded result in a file. */
async function askAgain(name: string, ask: (question: string) => Promise<unknown>): Promise<void> {
  const file = new URL(name, import.meta.url);
  const responses: Record<string, unknown> = {};
  for (const question of Object.keys(JSON.parse(Deno.readTextFileSync(file)))) {
    responses[question] = await ask(question);
  }
  Deno.writeTextFileSync(file, `${JSON.stringify(responses, undefined, 2)}\n`);
}

const client = await PacketClient.connect(Number(Deno.args[0]));
await client.logIn("root");
await client.run("SET NAMES utf8mb4, time_zone = '+00:00', lc_time_names = 'en_US'");
await askAgain("mariadb_answers.json", async (expression) => {
  const response = await client.query(`SELECT ${expression}`);
  if ("rows" in response) return response.rows[0]?.[0] ?? null;
  if (!("error" in response)) return null;
  console.log(expression, response.message);
  return response.error;
});
await askAgain("alter_answers.json", (text) => stateAfter(client, text));
client.close();
