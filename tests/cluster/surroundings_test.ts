import { strictEqual } from "node:assert/strict";
import { selfCommand } from "../../net/cli/self_command.ts";
import { eventually, NodeProcess, PRESENT_PROGRAM } from "./process_cluster.ts";

/** Fills the pipe of standard error, which the test never reads. `yes` ends when the test closes the pipe. */
const WITH_FULL_LOG = 'yes >&2 & exec "$0" "$@"';

Deno.test("a node survives a blocked server log, SIGHUP and the removal of its working directory", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "walraft-surroundings-" });
  const cwd = `${directory}/release`;
  Deno.mkdirSync(cwd);
  const node = new NodeProcess("node", `${directory}/data`, [], []);
  const ports = ["--http", `127.0.0.1:${node.httpPort}`, "--raft", `127.0.0.1:${node.raftPort}`];
  const serve = ["serve", "--data", "../data", "--exit-with-parent", ...ports];
  const args = ["-c", WITH_FULL_LOG, ...selfCommand({}, Deno.execPath(), PRESENT_PROGRAM), ...serve];
  const child = new Deno.Command("sh", { args, cwd, stdin: "piped", stderr: "piped" }).spawn();
  try {
    await eventually("the node is ready", async () => (await node.request("GET", "/readyz")).status === 200);
    await node.execute("CREATE TABLE t (id)");
    Deno.removeSync(cwd);
    child.kill("SIGHUP");
    // The first checkpoint starts an executor.
    strictEqual((await node.request("POST", "/v1/databases/main/checkpoint?mode=full")).status, 200);
    child.kill("SIGTERM");
    strictEqual((await child.status).code, 0);
  } finally {
    await Promise.all([child.stdin.close(), child.stderr.cancel(), child.status]);
    Deno.removeSync(directory, { recursive: true });
  }
});
