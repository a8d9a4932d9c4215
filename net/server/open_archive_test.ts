import assert from "node:assert/strict";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { options } from "../../tests/support/parsed_line.ts";
import { openArchive } from "./open_archive.ts";
import { SERVE } from "../cli/node/serve.ts";

const deps = { clock: new ManualClock(), random: new SeededRandom(1) };

Deno.test("openArchive() returns the store with its settings, and nothing without --archive", async () => {
  const line =
    "serve --data d --archive /srv/archive --archive-every 1m --archive-keep 7d --archive-requests 5";
  const { options: { archive } } = await openArchive(options(SERVE, line), deps);
  const { store, sites, ...rest } = archive!;
  assert.equal(store.name, "/srv/archive");
  assert.ok(sites !== undefined);
  assert.deepEqual(rest, { everyMs: 60_000, keepMs: 604_800_000, requestsPerSecond: 5 });
  assert.deepEqual((await openArchive(options(SERVE, "serve --data d"), deps)).options, {});
});

Deno.test("serve rejects an invalid archive URL and an archive inside the data directory", () => {
  const read = (archive: string) => () => options(SERVE, `serve --data d --archive ${archive}`);
  assert.throws(read("s3:/backups"), {
    name: "UsageError",
    message: /must be s3:\/\/BUCKET\/PREFIX or a directory/,
  });
  for (const inside of ["d", "./d/archive"]) {
    assert.throws(read(inside), { message: /lost with the data directory d/ });
  }
  read("d-archive")();
});
