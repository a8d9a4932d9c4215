/**
 * Records what version 0.2 returns for `release_program.sql`. Run it against an empty node of that version:
 * `deno run -A tests/mysql/release_answers.ts PORT > tests/mysql/releases/59d569d.json`
 */
import { PacketClient } from "./packet_client.ts";

/** Runs the program, and returns each statement's response as one line. */
export async function programAnswers(client: PacketClient): Promise<Record<string, string>> {
  const program = await Deno.readTextFile(new URL("release_program.sql", import.meta.url));
  const answers: Record<string, string> = {};
  for (const sql of program.split("\n").filter((line) => /^\w/.test(line))) {
    const result = await client.query(sql);
    answers[sql] = "error" in result
      ? `error ${result.error}`
      : "changes" in result
      ? `${result.changes} changed, id ${result.insertId}`
      : [result.columns.map(({ table, name, type }) => `${table}.${name}:${type}`), ...result.rows]
        .map((row) => row.map(String).join(" ¦ ")).join("\n");
  }
  return answers;
}

if (import.meta.main) {
  const client = await PacketClient.connect(Number(Deno.args[0]));
  await client.logIn("anyone");
  console.log(JSON.stringify(await programAnswers(client), undefined, 2));
  client.close();
}
