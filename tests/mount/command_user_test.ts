/** What a command inherits with `--user`. `tests/build/program_copy_test.ts` checks its privileges. */
import { match, strictEqual } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { lacksFuse, MOUNT_LAUNCHER, MountProcess, type MountSettings } from "./mount_process.ts";

const ignore = Deno.uid() !== 0 || await lacksFuse();

Deno.test("mount --user", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1);
  const runAs = async (user: string, text: string, settings: MountSettings = {}) => {
    const args = [`--user=${user}`, "--", "sh", "-ec", text];
    await using mount = new MountProcess(cluster, "main", { ...settings, args });
    strictEqual(await mount.ended, 0, mount.log);
    return mount.log;
  };

  await t.step("the command can open its output pipes by name", async () => {
    const log = await runAs("54321", "echo first > /dev/stdout; echo second > /dev/stderr");
    match(log, /^first$/m);
    match(log, /^second$/m);
  });

  await t.step("an input pipe and an output file keep their owner", async () => {
    const launcher = ["sh", "-c", ': | "$@" > "$0"', `${cluster.directory}/output`, ...MOUNT_LAUNCHER];
    const show = "exec 3>&1; echo owners $(stat -Lc %u /dev/stdin /dev/fd/3) >&2";
    match(await runAs("54321", show, { launcher }), /^owners 0 0$/m);
  });

  await t.step("USER and LOGNAME do not name root", async () => {
    const show = "echo names ${USER-unset} ${LOGNAME-unset}";
    match(await runAs("daemon", show, { env: { USER: "root", LOGNAME: "root" } }), /^names daemon daemon$/m);
    match(await runAs("54321", show, { env: { USER: "root", LOGNAME: "app" } }), /^names unset app$/m);
  });
});
