/** Runs the shell scripts in this directory, which try the shipped files on platforms that can be emulated. */
import { match, ok } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { runDeno } from "../../../net/cli/packaging/run_deno.ts";
import { run } from "../../clients/foreign_programs.ts";
import { freePorts } from "../../support/free_ports.ts";
import { isMissing } from "../../support/installed_program.ts";
import { sharedDirectory } from "../../support/shared_directory.ts";
import { sharedExecutable } from "../shared_builds.ts";

const command = ".ci/install DIRECTORY --full";
const isLinuxX64 = Deno.build.os === "linux" && Deno.build.arch === "x86_64";

function runScript(name: string, ...variables: string[]): Promise<string> {
  return run(
    "env",
    `PORT=${freePorts(3)}`,
    ...variables,
    "bash",
    fileURLToPath(import.meta.resolve(`./${name}`)),
  );
}

Deno.test("Kubernetes accepts the generated manifest, and creates its pods", {
  ignore: !isLinuxX64 ||
    await isMissing("kube-apiserver", { command, version: /Kubernetes/ }),
}, async () => {
  match(await runScript("kubernetes.sh", `WALRAFT=${await sharedExecutable()}`), /^ok kubernetes$/m);
});

Deno.test("the linux-arm64 build keeps its rows across a crash, under emulation", {
  ignore: !isLinuxX64 ||
    await isMissing("qemu-aarch64-static", { command, version: /qemu/ }),
}, async () => {
  const directory = await sharedDirectory("arm64", async (empty) => {
    const result = await runDeno([
      "task",
      "build",
      "--target",
      "linux-arm64",
      "--output",
      `${empty}/walraft`,
    ]);
    ok(result.success, result.output);
  });
  match(await runScript("arm64.sh", `WALRAFT_ARM64=${directory}/walraft`), /^ok arm64$/m);
});
