import { deepStrictEqual, equal, match } from "node:assert/strict";
import { ProcessCluster } from "./process_cluster.ts";

interface Response {
  readonly status: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Behaves like `printf TEXT | nc -N 127.0.0.1 PORT`, which half-closes the connection right after sending. */
async function nc(port: number, text: string): Promise<Response[]> {
  using socket = await Deno.connect({ port });
  const bytes = new TextEncoder().encode(text);
  for (let at = 0; at < bytes.length;) at += await socket.write(bytes.subarray(at));
  await socket.closeWrite();
  return await Array.fromAsync(responsesOf(socket));
}

async function* responsesOf(socket: Deno.TcpConn): AsyncGenerator<Response> {
  let text = "";
  for await (const chunk of socket.readable.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    for (;;) {
      const headEnd = text.indexOf("\r\n\r\n");
      if (headEnd < 0) break;
      const [status = "", ...lines] = text.slice(0, headEnd).split("\r\n");
      const headers = Object.fromEntries(lines.map((line) => line.split(": ")));
      const end = headEnd + 4 + Number(headers["Content-Length"]);
      if (text.length < end) break;
      yield { status, headers, body: text.slice(headEnd + 4, end) };
      text = text.slice(end);
    }
  }
  equal(text, "", "unexpected data after the last response");
}

Deno.test("the line protocol supports pipelining, half-closed connections and read-your-writes on any node", async () => {
  await using cluster = await ProcessCluster.serving("line", 3, ["--token", "secret"]);
  const [leader, [follower, other]] = [await cluster.leader(), await cluster.followers()];
  const token = "Authorization: Bearer secret\n";
  const port = follower!.protocolPort;

  const responses = await nc(
    port,
    `Query: SELECT 1;\n${token}\n` +
      "Query: SELECT 1;\n\n" +
      `Query: CREATE TABLE note (id INTEGER PRIMARY KEY, text TEXT)\n${token}\n` +
      `Query: INSERT INTO note (text) VALUES (?1), ('a|b')\nParams: ["it's"]\n${token}\n` +
      `Query: SELEC\n${token}\n` +
      `Query: DELETE FROM note WHERE id = 2; SELECT *, 3.0, x'00ff', NULL FROM note\n${token}\n` +
      `Query: SELECT *\n  FROM note\nFormat: json\n${token}\n` +
      "Query: DELETE FROM note\n",
  );
  deepStrictEqual(responses.map(({ status, body }) => [status, body]), [
    ["200 OK", "1\n1\n"],
    [
      "401 unauthorized",
      "Cannot serve the request without a token: send the header authorization: Bearer TOKEN\n",
    ],
    ["200 OK", "changes|last_insert_rowid\n0|0\n"],
    ["200 OK", "changes|last_insert_rowid\n2|2\n"],
    ["400 sql_error", 'Cannot run the statement: near "SELEC": syntax error\n'],
    ["200 OK", "changes|last_insert_rowid\n1|0\n\nid|text|3.0|x'00ff'|NULL\n1|it's|3.0|x'00ff'|NULL\n"],
    [
      "200 OK",
      `{"columns":["id","text"],"types":["INTEGER","TEXT"],"rows":[[1,"it's"]],"index":${
        responses[6]?.headers["commitCount"]
      }}\n`,
    ],
    ["400 bad_request", "Cannot serve the request: it has no end; an empty line must follow it\n"],
  ]);

  const [rejected, ...others] = await nc(
    port,
    `Query: SELECT '${"long".repeat(1_000_000)}'\n\nQuery: SELECT 1\n\n`,
  );
  deepStrictEqual([rejected?.status, others], ["413 body_too_large", []]);

  // A read that specifies `commitCount` sees the client's earlier write, even on another node and after
  // quorum is lost.
  const [insert] = await nc(port, `Query: INSERT INTO note VALUES (7, 'mine')\n${token}\n`);
  await nc(
    other!.protocolPort,
    `Query: SELECT 1\ncommitCount: ${insert?.headers["commitCount"]}\n${token}\n`,
  );
  // If a read requests an index that no node has reached yet, it waits instead of ignoring the index.
  const [future] = await nc(port, `Query: SELECT 1\ncommitCount: 1000000\nTimeout: 100\n${token}\n`);
  equal(future?.status, "503 index_not_reached");
  await leader.kill();
  await follower!.kill();
  const [own] = await nc(
    other!.protocolPort,
    `Query: SELECT text FROM note WHERE id = 7\ncommitCount: ${insert?.headers["commitCount"]}\n${token}\n`,
  );
  deepStrictEqual([own?.status, own?.body], ["200 OK", "text\nmine\n"]);
});

Deno.test("line protocol responses stay in order across a failover, and keyed retries apply once", async () => {
  await using cluster = await ProcessCluster.serving("line");
  const [leader, [follower]] = [await cluster.leader(), await cluster.followers()];
  const port = follower!.protocolPort;
  await nc(port, "Query: CREATE TABLE n (i INTEGER)\n\n");
  const insert = (i: number) => `Query: INSERT INTO n VALUES (${i}) RETURNING i\nIdempotency-Key: ${i}\n\n`;
  let left = Array.from({ length: 60 }, (_, i) => i);
  let hasKilled = false;
  for (let round = 0; left.length > 0; round += 1) {
    using socket = await Deno.connect({ port });
    await socket.write(new TextEncoder().encode(left.map(insert).join("")));
    await socket.closeWrite();
    const failed: number[] = [];
    let at = 0;
    for await (const { status, headers, body } of responsesOf(socket)) {
      const i = left[at++]!;
      if (status === "200 OK") {
        equal(body, `i\n${i}\n`, "the response must match the request");
      } else {
        match(headers["retry"] ?? "", /^(safe|with_key)$/, `${status}: ${body}`);
        failed.push(i);
      }
      if (at === 20 && !hasKilled) {
        hasKilled = true;
        await leader.kill();
      }
    }
    equal(at, left.length, "every request must get a response");
    left = failed;
  }
  const [count] = await nc(port, "Query: SELECT count(*), count(DISTINCT i) FROM n\n\n");
  equal(count?.body.split("\n")[1], "60|60");
});
