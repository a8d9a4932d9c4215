/** A real directory that follows the files of a node in the same thread. Nothing is mounted. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import {
  type DirectoryMachine,
  FILES_RECORD,
  withMachines,
} from "../../../tests/support/directory_machine.ts";
import { queriesThrough } from "../../../tests/support/guarded_files.ts";
import { DirectoryError, Rejection } from "../../../core/mount/directory/errors.ts";
import type { LocalChangeOptions, MountContext, MountOptions } from "../mount_options.ts";

const ignore = Deno.build.os !== "linux";

interface Site {
  readonly path: string;
  readonly log: string[];
  /** Runs a mount's steps up to its wait for the lease, with the owner's present options, and stops it. */
  start(): Promise<void>;
  setAside(options?: Partial<LocalChangeOptions>): Promise<string>;
}

function withSite(test: (owner: DirectoryMachine, site: Site) => Promise<void>) {
  return withMachines(async (owner, _, { cluster }) => {
    // The modules of net/mount load only on Linux.
    const { claimDirectory } = await import("../mount_directory.ts");
    const { MountPlan } = await import("../mount_plan.ts");
    const { setAside } = await import("./local_change_commands.ts");
    const { MountedFiles, retireNamedCopies } = await import("./mounted_files.ts");
    const path = Deno.realPathSync(Deno.makeTempDirSync({ prefix: "walraft-site-" }));
    const log: string[] = [];
    const context: MountContext = {
      cluster: cluster.node(1),
      queries: queriesThrough((work) => work(cluster.node(1))),
      report: (message) => log.push(message),
      signal: new AbortController().signal,
    };
    const optionsOf = ({ database, excludes, named } = owner.record): MountOptions => ({
      directory: path,
      files: named.map(({ path, database }) => ({ name: path, database })),
      ordinaryFiles: { database, excludes },
      command: [],
      imports: false,
      allowsOthers: false,
      timeoutMs: 5_000,
    });
    const start = async () => {
      const directory = claimDirectory(path);
      using _lock = directory.descriptor;
      const plan = new MountPlan(directory, optionsOf(), context);
      await retireNamedCopies(directory, owner.record, optionsOf(), context);
      await plan.refresh();
      await using _files = await MountedFiles.open(plan, owner.record, optionsOf(), context);
    };
    const files = await owner.mount();
    await files.put("dir/config", "stored");
    await files.put("jobs.db", "database");
    await owner.stop();
    try {
      await test(owner, {
        path,
        log,
        start,
        setAside: (options) => setAside({ ...optionsOf(), ...options }, context),
      });
    } finally {
      Deno.removeSync(path, { recursive: true });
    }
  });
}

Deno.test(
  "MountedFiles names an edit and the commands for it, and set-aside needs no options",
  { ignore },
  () =>
    withSite(async (_, { path, log, start, setAside }) => {
      const unnamed = { ordinaryFiles: undefined };
      await rejects(
        setAside(unnamed),
        /Cannot set aside the changes in .*: it was never mounted with --files/,
      );
      await start();
      Deno.writeTextFileSync(`${path}/dir/config`, "edited");
      Deno.removeSync(`${path}/jobs.db`);
      const options = `${path} --files files --exclude '*.log' --exclude tmp`;
      await rejects(start(), {
        message:
          `Cannot mount ${path}: it has changes that the cluster lacks (changed: dir/config; deleted: jobs.db). ` +
          `To keep them, run: walraft files upload ${options} --delete\n` +
          `To use the cluster's files instead, run: walraft files set-aside ${options}`,
      });
      match(await setAside(unnamed), /Replaced the local changes/);
      const [, kept] = /to (\S+): dir\/config\./.exec(log.join())!;
      await start();
      deepStrictEqual([path, kept].map((top) => Deno.readTextFileSync(`${top}/dir/config`)), [
        "stored",
        "edited",
      ]);
    }),
);

Deno.test("a standby starts after its copy of a database was named, but not with a file of its own", {
  ignore,
}, () =>
  withSite(async (owner, { path, log, start }) => {
    await start();
    owner.record = { ...FILES_RECORD, named: [{ path: "jobs.db", database: "main" }] };
    await rejects(start(), /jobs.db: it is a local database, .*; move it away to use the cluster's main/);
    owner.record = { ...FILES_RECORD, named: [{ path: "jobs.db", database: "jobs" }] };
    await owner.upload();
    await start();
    deepStrictEqual([existsSync(`${path}/jobs.db`), log], [false, []]);
    Deno.writeTextFileSync(`${path}/jobs.db`, "own");
    await rejects(start(), /it is a local database, .*; pass --import/);
  }));

Deno.test(
  "the commands reject a directory that is in use, or that another user has mounted",
  { ignore },
  () =>
    withSite(async (_, { path, start, setAside }) => {
      await start();
      const { claimDirectory } = await import("../mount_directory.ts");
      {
        using _lock = claimDirectory(path).descriptor;
        await rejects(setAside(), /it is mounted\. The owner replicates any change/);
      }
      await rejects(setAside({ directory: `${path}/missing` }), /missing: No such file/);
      ok(!existsSync(`${path}/missing`));
      if (Deno.uid() !== 0) return;
      Deno.chownSync(`${path}/.walraft`, 7, 7);
      await rejects(setAside(), /belongs to user 7, but this command runs as user 0/);
      await start();
    }),
);

Deno.test("explained() adds the action to the errors that lack it", { ignore }, async () => {
  const { explained } = await import("./mounted_files.ts");
  const { Errno, SystemError } = await import("../system/libc.ts");
  const messageFor = (error: Error) =>
    explained("mount x", () => Promise.reject(error)).catch((each) => each.message);
  strictEqual(await messageFor(new DirectoryError("a reason")), "Cannot mount x: a reason");
  match(await messageFor(new SystemError(Errno.NOSPC)), /^Cannot mount x: No space left .*; free some space/);
  match(await messageFor(new SystemError(Errno.IO)), /^Cannot mount x: .*; check that this user owns/);
  for (const error of [new Rejection("no space", "Complete"), new Error("Complete")]) {
    strictEqual(await messageFor(error), "Complete");
  }
});
