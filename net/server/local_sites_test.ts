import assert from "node:assert/strict";
import { isSameSite } from "../../core/archive/history/site.ts";
import { DataDirLock } from "../../core/host/data_dir_lock.ts";
import { LocalSites } from "./local_sites.ts";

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
    const site = { ...new LocalSites(original).own(), machine: "one" };
    Deno.renameSync(original, `${original}-renamed`);
    assert.ok(isSameSite(site, new LocalSites(`${original}-renamed`).own()));
    assert.ok(isSameSite(site, { ...site, host: "container", machine: undefined, mounts: "other" }));
    assert.ok(isSameSite(site, { ...site, boot: "next", device: "other" }));
    assert.ok(!isSameSite(site, new LocalSites(copy).own()));
    assert.ok(!isSameSite(site, { ...site, device: "snapshot" }));
    assert.ok(!isSameSite({ ...site, machine: undefined }, { ...site, machine: undefined, boot: "other" }));
  });
});

Deno.test("LocalSites: a directory on this host is in use while it is locked, and one elsewhere is unknown", () => {
  withDirectories((original, copy) => {
    const [site, sites] = [new LocalSites(original).own(), new LocalSites(copy)];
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
