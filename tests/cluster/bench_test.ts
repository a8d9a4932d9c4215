import assert from "node:assert/strict";
import { PERMISSIONS } from "../../net/cli/self_command.ts";
import { TestAuthority } from "../support/certificates.ts";
import { PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";

Deno.test("walraft bench measures through a follower with TLS and a token, and leaves no database", async () => {
  using authority = await TestAuthority.create();
  const { certificate, key } = await authority.sign("node");
  const token = ["--token", "a-token-for-the-benchmark-test"];
  await using cluster = await ProcessCluster.empty([...token, "--tls-cert", certificate, "--tls-key", key]);
  for (let i = 0; i < 2; i++) cluster.addNode().authority = authority.text;
  for (const node of cluster.nodes) node.start();
  await cluster.ready();
  const follower = (await cluster.followers())[0]!;
  const line = `bench --url ${follower.url} --rows 100 --connections 2 --warmup 0 --duration 200ms --json`;
  const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", ...PERMISSIONS, PRESENT_PROGRAM, ...line.split(" "), ...token, "--tls-ca", authority.file],
  }).output();
  const decoder = new TextDecoder();
  assert.equal(code, 0, decoder.decode(stdout) + decoder.decode(stderr));
  const report = JSON.parse(decoder.decode(stdout));
  assert.deepEqual(
    [report.errors_by_code, report.not_measured_reason, report.check.result],
    [[], null, "passed"],
  );
  assert.ok(report.replicated_bytes_per_write > 0);
  assert.doesNotMatch(
    JSON.stringify((await follower.request("GET", "/v1/databases")).body.databases),
    /bench-/,
  );
});
