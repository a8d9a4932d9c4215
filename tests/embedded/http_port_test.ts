import { deepStrictEqual } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { PERMISSIONS, V8_FLAGS } from "../../net/cli/self_command.ts";
import { freePorts } from "../support/free_ports.ts";

const PROGRAM = fileURLToPath(new URL("./http_port.ts", import.meta.url));

Deno.test("an embedded node with a secret admits only issued tokens, unless it sets http", async () => {
  const data = await Deno.makeTempDir({ prefix: "walraft-embedded-" });
  const statuses = async (options: object): Promise<string[]> => {
    const given = JSON.stringify({ data, raft: `127.0.0.1:${freePorts(1)}`, ...options });
    const args = ["run", ...PERMISSIONS, "--no-check", V8_FLAGS, PROGRAM, given];
    const { stdout } = await new Deno.Command(Deno.execPath(), { args, stderr: "inherit" }).output();
    return new TextDecoder().decode(stdout).trim().split("\n");
  };
  try {
    const clusterSecret = "s".repeat(32);
    deepStrictEqual(await statuses({}), ["200", "200"]);
    deepStrictEqual(await statuses({ clusterSecret }), ["401", "200"]);
    deepStrictEqual(await statuses({ clusterSecret, http: `127.0.0.1:${freePorts(1)}` }), ["200", "200"]);
  } finally {
    await Deno.remove(data, { recursive: true });
  }
});
