import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "../../../tests/support/free_ports.ts";
import { clusterResponse, failure, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import { openClient } from "./client_command.ts";
import { untilFirstResponse } from "./first_response.ts";

const clientOf = (urls: readonly string[], timeoutMs = 60_000) => {
  const output = { err: "", stderr: (text: string) => void (output.err += text) };
  return { output, client: openClient({ urls, token: undefined, timeoutMs }, output) };
};

Deno.test("a command fails immediately if every address refuses the connection", async () => {
  const port = freePorts(2);
  for (const urls of [[`127.0.0.1:${port}`], [`http://127.0.0.1:${port}`, `http://127.0.0.1:${port + 1}/`]]) {
    const { client } = clientOf(urls, 30_000);
    // A client that retried until its timeout would report the timeout instead.
    const refused = {
      code: "network_error",
      retry: "never",
      message: /^Cannot reach http:\S+(, http:\S+)?: Connection refused$/,
    };
    await assert.rejects(client.cluster(), refused);
    await assert.rejects(client.database("main").execute("DELETE FROM t"), refused);
  }
});

Deno.test("a command finds the one running node, and retries a node that has responded before", async () => {
  const port = freePorts(1);
  let rejections = 2;
  await using node = new ScriptedNode((_, self) => clusterResponse([self], self));
  const { client } = clientOf([`127.0.0.1:${port}`, node.url]);
  await client.cluster();
  node.script = (_, self) => rejections-- > 0 ? failure("stopping") : clusterResponse([self], self);
  await client.cluster();
  assert.ok(rejections < 1);
});

Deno.test("a command's own work before its first request does not count as waiting", async () => {
  const output = { err: "", stderr: (text: string) => void (output.err += text) };
  const respond = () => delay(5, new Response());
  const wrapped = untilFirstResponse(respond, () => ["http://node"], { timeoutMs: 5_000 }, output);
  await delay(1_010);
  await wrapped("http://node/v1/cluster", {} as never);
  assert.equal(output.err, "");
});

Deno.test("a command reports after a second which node it is waiting for", async () => {
  // This listener accepts connections but never responds.
  using unresponsive = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const url = `http://127.0.0.1:${unresponsive.addr.port}`;
  const { client, output } = clientOf([url], 1_500);
  await assert.rejects(client.cluster());
  assert.equal(output.err, `No response yet from ${url}; retrying for up to 1.5 s\n`);
});

Deno.test("a service reports that it is waiting, even if each connection is refused immediately", async () => {
  const output = { err: "", stderr: (text: string) => void (output.err += text) };
  const refuse = () => Promise.reject(new TypeError("Connection refused"));
  const options = { timeoutMs: 5_000, waitsForStart: true };
  const wrapped = untilFirstResponse(refuse, () => ["http://node"], options, output);
  const attempt = () => assert.rejects(wrapped("http://node/v1/cluster", {} as never), /Connection refused/);
  await attempt();
  assert.equal(output.err, "");
  await delay(1_010);
  await attempt();
  await attempt();
  assert.equal(output.err, "No response yet from http://node; retrying for up to 5 s\n");
});
