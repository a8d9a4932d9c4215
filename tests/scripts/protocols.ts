/** Runs a script on a new connection of each protocol. */
import { messageOf } from "../../core/base/thrown.ts";
import type { WireClient } from "../dqlite/wire_client.ts";
import { PacketClient } from "../mysql/packet_client.ts";
import type { StatementResult } from "./reference.ts";
import { outputIn, returnsRows, type Script, statementsIn, textOf } from "./script.ts";
import type { ScriptTarget } from "./script_target.ts";
import type { ScriptResult } from "./verdict.ts";

async function pipeline(node: ScriptTarget, requests: readonly object[]): Promise<StatementResult[]> {
  const response = await fetch(`${node.url}/v2/pipeline`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ requests: [...requests, { type: "close" }] }),
  });
  const results: { error?: { message: string }; response?: object }[] =
    JSON.parse(await response.text()).results;
  return results.slice(0, -1).map(({ error, response = {} }) => ({
    error: error?.message,
    output: outputIn(JSON.stringify(response)),
  }));
}

export function libsql(node: ScriptTarget, script: Script): Promise<StatementResult[]> {
  return pipeline(node, statementsIn(script).map((sql) => ({ type: "execute", stmt: { sql } })));
}

export async function libsqlSequence(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  const [result] = await pipeline(node, [{ type: "sequence", sql: textOf(script) }]);
  return { error: result!.error };
}

async function dqliteExec(client: WireClient, sql: string): Promise<StatementResult> {
  const response = await client.exec(sql);
  return { error: response.kind === "failure" ? response.message : undefined, output: [] };
}

function dqliteQuery(client: WireClient, sql: string): Promise<StatementResult> {
  return client.values(sql).then(
    (rows) => ({ output: outputIn(rows.join()) }),
    (error) => ({ error: messageOf(error), output: [] }),
  );
}

export async function dqlite(node: ScriptTarget, script: Script): Promise<StatementResult[]> {
  const client = await node.openDqlite("main");
  const results: StatementResult[] = [];
  for (const sql of statementsIn(script)) {
    results.push(await (returnsRows(sql) ? dqliteQuery : dqliteExec)(client, sql));
  }
  client.close();
  return results;
}

export async function dqliteSequence(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  const client = await node.openDqlite("main");
  const { error } = await dqliteExec(client, textOf(script));
  client.close();
  return { error };
}

export async function mysql(node: ScriptTarget, script: Script): Promise<StatementResult[]> {
  const client = await PacketClient.connect(node.mysqlPort);
  await client.logIn("root");
  await client.run("SET walraft_dialect = sqlite");
  const results: StatementResult[] = [];
  for (const sql of statementsIn(script)) {
    const result = await client.query(sql).catch((error) => ({ error: 0, message: messageOf(error) }));
    results.push({
      error: "error" in result ? result.message : undefined,
      output: "rows" in result ? outputIn(result.rows.join()) : [],
    });
    // The connection is unusable after a malformed response.
    if ("error" in result && result.error === 0) break;
  }
  client.close();
  return results;
}

export async function line(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  const socket = await Deno.connect({ hostname: "127.0.0.1", port: node.linePort });
  const request = `Query: ${textOf(script).replaceAll("\n", "\n ")}\nConnection: close\n\n`;
  await socket.writable.getWriter().write(new TextEncoder().encode(request));
  const response = await new Response(socket.readable).text();
  return { error: response.startsWith("200") ? undefined : response };
}
