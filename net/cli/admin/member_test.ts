import assert from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { options } from "../../../tests/support/parsed_line.ts";
import { answer, clusterResponse, failure, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import { isWalraftError } from "../../client/mod.ts";
import { MEMBER } from "./member.ts";

const read = (url: string, what: string) => options(MEMBER, `member --url ${url} 3 ${what}`);

Deno.test("member sends only the changed fields and reports the result", async () => {
  const sent: string[] = [];
  await using node = new ScriptedNode((request) => {
    if (request.method === "GET") return failure("no_leader");
    const { timeout_ms: _, ...body } = request.json ?? { timeout_ms: 0 };
    sent.push(`${request.method} ${request.path.replace(/\?.*/, "")} ${JSON.stringify(body)}`);
    return answer({ id: 3 });
  });
  const context = capturedContext();
  assert.equal(await MEMBER.run(read(node.url, "--role spare --weight 0"), context), 0);
  assert.equal(await MEMBER.run(read(node.url, "--failure-domain 4"), context), 0);
  assert.equal(await MEMBER.run(read(node.url, "--remove"), context), 0);
  assert.deepEqual(sent, [
    'POST /v1/cluster/members/3 {"role":"spare","weight":0}',
    'POST /v1/cluster/members/3 {"failure_domain":4}',
    "DELETE /v1/cluster/members/3 {}",
  ]);
  assert.equal(
    context.output.out,
    "member 3: role spare, weight 0\nmember 3: failure domain 4\nremoved member 3\n",
  );
});

Deno.test("member fails with the cluster's error", async () => {
  await using node = new ScriptedNode(() => failure("membership_change_refused"));
  await assert.rejects(
    MEMBER.run(read(node.url, "--role spare"), capturedContext()),
    (error) => isWalraftError(error, "membership_change_refused"),
  );
});

Deno.test("member finds a node by name, and changes nothing if the name is unknown or ambiguous", async () => {
  const sent: string[] = [];
  await using node = new ScriptedNode(async ({ method, path }, self) => {
    if (method !== "GET") {
      sent.push(`${method} ${path.replace(/\?.*/, "")}`);
      return answer({ id: 2 });
    }
    const cluster = await clusterResponse(Array(5).fill(self), self).json();
    const names = [undefined, "node-3", "node-2", "twin", "twin"];
    return answer({ ...cluster, members: names.map((name, i) => ({ ...cluster.members[i], name })) });
  });
  const context = capturedContext();
  const remove = (name: string) =>
    MEMBER.run(options(MEMBER, `member --url ${node.url} ${name} --remove`), context);
  await assert.rejects(remove("node"), /no node has that name; .* 1 \(127.*, 2 \(node-3, 127/);
  await assert.rejects(remove("twin"), /2 nodes have that name; .* IDs: 4 \(twin, .*\), 5 \(twin, /);
  assert.equal(await remove("node-3"), 0);
  assert.deepEqual(sent, ["DELETE /v1/cluster/members/2"]);
  assert.equal(context.output.out, "removed member 2 (node-3)\n");
});
