/** Runs the Docker and Kubernetes files from `walraft service` in Linux namespaces, without Docker or Kubernetes. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { rotating } from "../../support/rotation.ts";
import { withBuiltExecutable } from "../built_executable.ts";

/** When the first process of a PID namespace exits, the kernel removes its processes, mounts and networks. */
const UNSHARE = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
const PROGRAM = fileURLToPath(import.meta.resolve("./printed_clusters.ts"));
/** Ends a scenario that hangs. */
const SCENARIO_MS_MAX = 300_000;

async function hasNamespaces(): Promise<boolean> {
  const probe = "ip link add name lan type bridge && ip link add type veth && mount -t tmpfs tmpfs /run && " +
    "ip netns add probe && ip netns exec probe true && command -v chroot && command -v useradd";
  try {
    return (await new Deno.Command("unshare", { args: [...UNSHARE, "sh", "-c", probe] }).output()).success;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

const ignore = !await hasNamespaces();
if (ignore) {
  console.error("SKIPPED: the container test needs root, Linux namespaces, unshare, ip and useradd");
}

Deno.test(
  "the container files form a cluster",
  { ignore },
  (test) =>
    withBuiltExecutable(async ({ path, workDirectory }) => {
      for (const form of rotating("container forms", ["docker", "kubernetes"], 1)) {
        await test.step(form, async () => {
          const cwd = `${workDirectory}/${form}`;
          await Deno.mkdir(cwd);
          const args = [...UNSHARE, Deno.execPath(), "run", "-A", "--no-check", PROGRAM, form, dirname(path)];
          const child = new Deno.Command("unshare", {
            args,
            cwd,
            env: { NO_PROXY: "*" },
            stdout: "null",
            stderr: "piped",
          }).spawn();
          // unshare ignores SIGTERM while it waits for its child.
          const timer = setTimeout(() => child.kill("SIGKILL"), SCENARIO_MS_MAX);
          const { success, stderr } = await child.output();
          clearTimeout(timer);
          assert.ok(success, new TextDecoder().decode(stderr));
        });
      }
    }),
);
