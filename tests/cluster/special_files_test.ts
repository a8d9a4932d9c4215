/** Tests paths under /dev, which Deno treats specially under the shipped permissions. */
import { deepStrictEqual, match } from "node:assert/strict";
import { ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const TOKEN = "t".repeat(32);

Deno.test("options and dot commands accept the standard streams as files", async () => {
  await using cluster = await ProcessCluster.start(1, ["--token", TOKEN]);
  const shell = (input: string, options: readonly string[], ...commands: string[]) => {
    const words = [".mode list", ".headers off", ...commands].flatMap((command) => ["-c", command]);
    return walraft(["shell", "--url", cluster.nodes[0]!.url, ...options, ...words], { input });
  };
  const [token, one] = [["--token", TOKEN], { code: 0, stdout: "1\n", stderr: "" }];
  match((await shell("a\n1\n", token, ".import --csv /dev/stdin t", "SELECT a FROM t")).stdout, /^1\n$/);
  deepStrictEqual(await shell(TOKEN, ["--token-file", "/dev/stdin"], "SELECT 1"), one);
  deepStrictEqual(await shell("SELECT 1;", token, ".output /dev/stdout", ".read /dev/fd/0"), one);
  deepStrictEqual(await shell("", token, ".once /dev/stderr", "SELECT 2", "SELECT 1"), {
    ...one,
    stderr: "2\n",
  });
});

Deno.test("an unusable path under /dev fails with advice that users can follow", async () => {
  const input = JSON.stringify({ data: "/dev/shm/walraft" });
  const run = async (command: string) =>
    (await walraft([command, "--config", "/dev/stdin"], { input })).stderr;
  match(await run("serve"), /cannot open \/dev\/shm\/walraft.*; use a path outside \/dev/);
  match(await run("service"), /another process must read it; use a regular file/);
});
