import assert from "node:assert/strict";
import { hostname } from "node:os";
import { isSameSite } from "../../core/archive/history/site.ts";
import { DataDirLock } from "../../core/host/data_dir_lock.ts";
import { PERMISSIONS } from "../cli/self_command.ts";
import { LocalSites } from "./local_sites.ts";

const sitesOf = (directory: string) => new LocalSites(directory, { event: (name) => assert.fail(name) });

function withDirectories(body: (original: string, copy: string) => void): void {
  const root = Deno.makeTempDirSync();
  try {
    for (const name of ["original", "copy"]) Deno.mkdirSync(`${root}/${name}`);
    body(`${root}/original`, `${root}/copy`);
  } finally {
    Deno.removeSync(root, { recursive: true });
  }
}

Deno.test("LocalSites: a rename, a new container and a reboot keep the site; a copy and a disk snapshot do not", () => {
  withDirectories((original, copy) => {
    const site = { ...sitesOf(original).own(), machine: "one" };
    Deno.renameSync(original, `${original}-renamed`);
    assert.ok(isSameSite(site, sitesOf(`${original}-renamed`).own()));
    assert.ok(isSameSite(site, { ...site, host: "container", machine: undefined, mounts: "other" }));
    assert.ok(isSameSite(site, { ...site, boot: "next", device: "other" }));
    assert.ok(!isSameSite(site, sitesOf(copy).own()));
    assert.ok(!isSameSite(site, { ...site, device: "snapshot" }));
    assert.ok(!isSameSite({ ...site, machine: undefined }, { ...site, machine: undefined, boot: "other" }));
  });
});

Deno.test("LocalSites: a directory on this host is in use while it is locked, and one elsewhere is unknown", () => {
  withDirectories((original, copy) => {
    const [site, sites] = [sitesOf(original).own(), sitesOf(copy)];
    const lock = DataDirLock.take(original);
    assert.equal(sites.isInUse(site), true);
    lock.release();
    assert.equal(sites.isInUse(site), false);
    assert.equal(sites.isInUse({ ...site, boot: "other" }), undefined);
    Deno.removeSync(original, { recursive: true });
    assert.equal(sites.isInUse(site), false);
    assert.equal(sites.isInUse({ ...site, mounts: "another container" }), undefined);
  });
});

Deno.test("LocalSites: a site without a host identity matches no site, and may be in use", () => {
  withDirectories((original, copy) => {
    const site = { ...sitesOf(original).own(), machine: "one" };
    const anonymous = { ...site, host: "", boot: "", mounts: "" };
    assert.ok(!isSameSite(anonymous, anonymous) && !isSameSite(anonymous, site));
    assert.equal(sitesOf(copy).isInUse({ ...anonymous, path: copy }), undefined);
  });
});

Deno.test("LocalSites identifies the host under the shipped permissions, and warns under fewer", () => {
  withDirectories((original) => {
    Deno.writeTextFileSync(
      `${original}/print.js`,
      `import { LocalSites } from "${import.meta.resolve("./local_sites.ts")}";
      const events = { event: (name, { error }) => console.error(name, error) };
      console.log(JSON.stringify([1, 2].map(() => new LocalSites(import.meta.dirname, events).own())));`,
    );
    const run = (permissions: readonly string[]) => {
      const args = ["run", "--no-prompt", ...permissions, `${original}/print.js`];
      const { stdout, stderr } = new Deno.Command(Deno.execPath(), { args }).outputSync();
      const [first, second] = JSON.parse(new TextDecoder().decode(stdout));
      return { host: first.host, isSame: isSameSite(first, second), log: new TextDecoder().decode(stderr) };
    };
    assert.deepEqual(run(PERMISSIONS), { host: hostname(), isSame: true, log: "" });
    const { isSame, log } = run(["--allow-read"]);
    assert.ok(!isSame);
    assert.match(log, /^host_unidentified .*--allow-run/);
  });
});
