/**
 * Tests the systemd unit that `walraft service` generates. The tests run the unit's command directly. If
 * systemd is available, they also run the unit under systemd.
 */
import { match, strictEqual } from "node:assert/strict";
import { freePorts } from "../support/free_ports.ts";
import { eventually } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const UNITS = "/run/systemd/system";
/** Overrides the unit's user, which may not exist on this machine, and points the unit at the local Deno cache. */
const HERE = `[Service]
User=root
CapabilityBoundingSet=~
RemoveIPC=no
CacheDirectory=
Environment=DENO_DIR=${Deno.env.get("DENO_DIR") ?? `${Deno.env.get("HOME")}/.cache/deno`}
`;

async function systemctl(...args: string[]): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command("systemctl", { args }).output();
  strictEqual(success, true, `systemctl ${args.join(" ")}: ${new TextDecoder().decode(stderr)}`);
  return new TextDecoder().decode(stdout).trim();
}

async function hasSystemd(): Promise<boolean> {
  return Deno.uid() === 0 && await Deno.stat(UNITS).then(() => true, () => false);
}

async function isReady(url: string): Promise<boolean> {
  const response = await fetch(`${url}/readyz`);
  await response.body?.cancel();
  return response.ok;
}

Deno.test("the unit that `walraft service` prints runs a node", async (test) => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-test-" });
  const port = freePorts(2);
  const url = `http://127.0.0.1:${port}`;
  const addresses = ["--http", `127.0.0.1:${port}`, "--raft", `127.0.0.1:${port + 1}`];
  const { stdout: unit, stderr } = await walraft(["service", "--data", `${directory}/data`, ...addresses]);
  strictEqual(stderr, "");

  await test.step("the ExecStart command runs until SIGTERM", async () => {
    const [, command = ""] = /^ExecStart=(.*)$/m.exec(unit) ?? [];
    const child = new Deno.Command("sh", { args: ["-c", `exec ${command}`], stdin: "null", stderr: "null" })
      .spawn();
    await eventually("the node is ready", () => isReady(url));
    child.kill("SIGTERM");
    strictEqual((await child.status).code, 0, "a nonzero exit code would make systemd restart the node");
  });

  const isThere = await hasSystemd();
  await test.step({
    name: isThere
      ? "systemd starts the node and restarts it after a crash"
      : "skipped: requires systemd and root",
    ignore: !isThere,
    fn: async () => {
      const name = `walraft-test-${port}.service`;
      await Deno.writeTextFile(`${UNITS}/${name}`, unit);
      await Deno.mkdir(`${UNITS}/${name}.d`);
      await Deno.writeTextFile(`${UNITS}/${name}.d/here.conf`, HERE);
      try {
        await systemctl("daemon-reload");
        await systemctl("start", name);
        await eventually("the node is ready", () => isReady(url));
        const first = await systemctl("show", "--property=MainPID", name);
        match(first, /^MainPID=[1-9]/);
        await systemctl("kill", "--kill-who=main", "--signal=SIGKILL", name);
        await eventually("another process is ready", async () => {
          return await systemctl("show", "--property=MainPID", name) !== first && await isReady(url);
        });
        await systemctl("stop", name);
        strictEqual(await systemctl("show", "--property=Result", name), "Result=success");
      } finally {
        await new Deno.Command("systemctl", { args: ["stop", name] }).output();
        await Deno.remove(`${UNITS}/${name}`);
        await Deno.remove(`${UNITS}/${name}.d`, { recursive: true });
        await systemctl("daemon-reload");
      }
    },
  });
  await Deno.remove(directory, { recursive: true });
});
