/** `walraft copy-program` and `mount --user`, in a root directory that has no file of its own. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { script } from "../mount/connections.ts";
import { lacksFuse, MountProcess } from "../mount/mount_process.ts";
import { isMissing } from "../support/installed_program.ts";
import { withBuiltExecutable } from "./built_executable.ts";
import { checkLaunchedMount } from "./launched_mount.ts";

const ignore = Deno.uid() !== 0 || await lacksFuse() ||
  await isMissing("busybox", { command: "apt-get install busybox-static" });

/** Runs the copy as the first process of a container, whose root is in `$0`. */
const CONTAINER = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec"].concat(
  'mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"; exec chroot "$0" /opt/walraft/walraft "$@"',
);
const PROBE = `cd /data; b=/busybox; $b id; $b stat -c %u:%g .; echo $HOME $LD_PRELOAD
  $b grep -E 'Cap(Inh|Prm|Eff|Amb)|NoNewPrivs' /proc/self/status | $b cut -f 2 | $b sort -u
  $b cat /secret 2>&1; $b touch /opt/walraft/new 2>&1; echo text > file`;

Deno.test(
  "copy-program",
  { ignore },
  (test) =>
    withBuiltExecutable(async ({ path, workDirectory: root, env }) => {
      const copy = (args: string) =>
        script(root, `XDG_CACHE_HOME=${env.XDG_CACHE_HOME} ${path} copy-program ${args}`);
      await script(
        root,
        "chmod 755 .; mkdir -p proc dev opt; mkdir -m 777 opt/walraft; cp $(command -v busybox) .",
      );
      await script(root, "umask 077; echo secret > secret");
      await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
      const inContainer = async (args: string[], env: Record<string, string> = {}) => {
        const [program, ...leading] = CONTAINER;
        const output = await new Deno.Command(program!, {
          args: [...leading, root, ...args],
          env: { WALRAFT_URL: cluster.nodes[0]!.url, ...env },
        }).output();
        const [text, log] = [output.stdout, output.stderr].map((bytes) =>
          new TextDecoder().decode(bytes).trim()
        );
        return output.success ? text! : Promise.reject(new Error(log));
      };
      const runAs = (user: string, directory: string, text: string, env?: Record<string, string>) =>
        inContainer([
          "mount",
          directory,
          `--files=${directory.slice(1)}`,
          `--user=${user}`,
          "--",
          "/busybox",
          "sh",
          "-c",
          text,
        ], env);

      await test.step("the copy mounts in an empty image, and --user drops every privilege", async () => {
        await rejects(copy("opt/walraft --mounted-at 'a b'"), /Cannot run a copy from "a b"/);
        match(await copy("opt/walraft --mounted-at /opt/walraft"), /run it as \/opt\/walraft\/walraft/);
        deepStrictEqual(
          (await runAs("1234", "/data", PROBE, { HOME: "/root", LD_PRELOAD: "" })).split("\n"),
          [
            "uid=1234 gid=1234 groups=1234",
            "1234:1234",
            "/",
            "0000000000000000",
            "1",
            "cat: can't open '/secret': Permission denied",
            "touch: /opt/walraft/new: Permission denied",
          ],
        );
        match(await inContainer(["files", "list", "data"]), /\bfile$/m);
        match(await inContainer(["status"]), /data is stopped/);
        await rejects(inContainer(["serve"]), /Cannot run serve from a copy/);
      });

      await test.step("--user takes names and groups from the image, and keeps a used directory's owner", async () => {
        await rejects(runAs("app", "/data", ":"), /no user "app"; pass numbers/);
        Deno.mkdirSync(`${root}/etc`);
        Deno.writeTextFileSync(`${root}/etc/passwd`, "app:x:50:51::/home/app:/bin/sh\n");
        Deno.writeTextFileSync(`${root}/etc/group`, "app:x:51:\nmedia:x:52:app\nother:x:53:\n");
        await rejects(runAs("app:none", "/data", ":"), /no group "none"/);
        const show = "echo $(/busybox id -G) $HOME $(/busybox stat -c %u /data)";
        strictEqual(await runAs("app", "/data", show, { HOME: "/root" }), "51 52 /home/app 1234");
        strictEqual(await runAs("50:other", "/data", show, { HOME: "/srv" }), "53 52 /srv 1234");
      });

      await test.step("the copy treats the environment and signals as the executable does", async () => {
        await copy("here");
        await checkLaunchedMount(`${root}/here/walraft`, { PATH: "/missing" });
      });

      await test.step("a second copy leaves the files of a waiting standby alone", async () => {
        await using owner = await MountProcess.start(cluster, "main", { directory: "a" });
        const args = ["--user=1", "--", "echo", "took over"];
        await using standby = new MountProcess(cluster, "main", { launcher: [`${root}/here/walraft`], args });
        await standby.logged(/Waiting as a standby/);
        await script(env.XDG_CACHE_HOME!, "echo >> $(echo walraft/*/walraft.js)");
        await copy("here");
        ok((await script(root, "ls -A here")).split("\n").length === 3);
        await owner.stop();
        await standby.logged(/^took over/m);
      });
    }),
);
