import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { decodeCheckedJson, encodeCheckedJson } from "../../core/codec/checked_json.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { DirectoryStore } from "../common/object_stores/directory_store.ts";
import { VolumeGuard } from "./volume_guard.ts";

/** A link to this file system stands in for a mount, which would need root. */
const OTHER = "/dev/shm";
const ignore = !existsSync(OTHER) || Deno.statSync(OTHER).dev === Deno.statSync(tmpdir()).dev;
const GOLDEN = new URL("../../tests/formats/v10/archive-mount", import.meta.url);

Deno.test(
  "a restarted node does not use an empty mount point, and resumes after the mount",
  { ignore },
  async () => {
    await using cleanup = new AsyncDisposableStack();
    const [data, volume] = [tmpdir(), OTHER].map((dir) =>
      cleanup.adopt(Deno.makeTempDirSync({ dir }), (path) => Deno.remove(path, { recursive: true }))
    ) as [string, string];
    const [directory, empty] = [`${data}/mnt/archive`, `${data}/empty`];
    const mount = async (target: string): Promise<void> => {
      await Deno.remove(`${data}/mnt`).catch(() => {});
      await Deno.symlink(target, `${data}/mnt`);
    };
    const guard = () => VolumeGuard.of(directory, data, "archive")!;
    const start = () => new DirectoryStore(directory, new ManualClock(), guard());
    await Deno.mkdir(empty);
    await mount(volume);
    equal(await guard().problem(), undefined);
    const record = decodeCheckedJson(await Deno.readFile(`${data}/archive-mount`)) as object;
    const example = { ...record, directory: "/mnt/backups/archive", mountPoint: "/mnt/backups" };
    deepStrictEqual(encodeCheckedJson(example), await Deno.readFile(GOLDEN));

    await mount(empty);
    const store = start();
    const unmounted = {
      code: "archive_failed",
      message: /nothing is mounted at \/dev\/shm; mount it, or delete/,
    };
    await rejects(store.put("a", [], 0), unmounted);
    await rejects(store.get("a"), unmounted);
    await rejects(Array.fromAsync(store.list("")), unmounted);
    deepStrictEqual([...Deno.readDirSync(empty)], []);
    await Deno.mkdir(directory);
    await Deno.writeTextFile(`${directory}/NOT_MOUNTED`, "");
    await rejects(store.put("a", [], 0), unmounted);
    await mount(volume);
    equal(await store.put("a", [], 0), true);

    // An archive that was copied to the local disk is no empty mount point.
    await mount(empty);
    await Deno.mkdir(`${directory}/shop`, { recursive: true });
    equal(await start().put("a", [], 0), true);
    equal(existsSync(`${data}/archive-mount`), false);
  },
);
