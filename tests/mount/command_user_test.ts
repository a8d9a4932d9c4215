/** What a command inherits with `--user`. `tests/build/program_copy_test.ts` checks its privileges. */
import { doesNotMatch, match, strictEqual } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { script } from "./connections.ts";
import { lacksFuse, MOUNT_LAUNCHER, MountProcess, type MountSettings } from "./mount_process.ts";

const ignore = Deno.uid() !== 0 || await lacksFuse();
/** Does what `setcap cap_net_bind_service=+ep` does. */
const SET_CAPABILITY = `python3 -c 'import os, struct, sys
os.setxattr(sys.argv[1], "security.capability", struct.pack("<5I", 0x2000001, 1 << 10, 0, 0, 0))'`;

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

  await t.step(
    "a program with a file capability starts without it, and so does one that only root can reach",
    async () => {
      const { directory } = cluster;
      await script(
        directory,
        `chmod 755 .; mkdir -m 700 private; cp /bin/grep .; cp grep private; ${SET_CAPABILITY} grep`,
      );
      const show = ["-E", "^Cap(Inh|Prm|Eff|Amb)", "/proc/self/status"];
      for (const command of [["./grep"], ["env", "./grep"], ["private/grep"]]) {
        const args = ["--user=54321", "--", ...command, ...show];
        await using mount = new MountProcess(cluster, "main", { args, cwd: directory });
        strictEqual(await mount.ended, 0, mount.log);
        strictEqual(mount.log.match(/^Cap\w+:\s+0+$/gm)?.length, 4, mount.log);
      }
    },
  );

  await t.step("the command does not get the groups that root has in any case", async () => {
    const groups = `${cluster.directory}/group`;
    Deno.writeTextFileSync(groups, "root:x:0:\ndisk:x:6:root\nwheel:x:10:root\n");
    const withGroups = ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/group; exec "$@"', groups];
    const launcher = [...withGroups, "setpriv", "--groups=0,6,10,700", ...MOUNT_LAUNCHER];
    match(await runAs("54321", "echo groups $(id -G)", { launcher }), /^groups 54321 700$/m);
  });

  await t.step("the command keeps the mount's added groups, unless they can read the token", async () => {
    await script(
      cluster.directory,
      "mkdir -m 750 secrets; chgrp 702 secrets; echo a-token-of-some-length > token; cp token secrets; " +
        "chmod 644 secrets/token; chown 0:701 token; chmod 440 token",
    );
    const launcher = ["setpriv", "--groups=0,700,701,702", ...MOUNT_LAUNCHER];
    const run = (user: string, file: string) =>
      runAs(user, "echo groups $(id -G)", {
        launcher,
        env: { WALRAFT_TOKEN_FILE: `${cluster.directory}/${file}` },
      });
    const log = await run("54321", "token");
    match(log, /does not get the group 701.*^groups 54321 700 702$/ms);
    doesNotMatch(log, /can read the mount's token/);
    match(await run("54321", "secrets/token"), /^groups 54321 700 701$/m);
    match(await run("54321:701", "token"), /user 54321 can read the mount's token.*^groups 701 700 702$/ms);
  });
});
