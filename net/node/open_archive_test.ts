import assert from "node:assert/strict";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { options } from "../../tests/support/parsed_line.ts";
import { openArchive } from "./open_archive.ts";
import { SERVE } from "../cli/node/serve.ts";

const deps = { clock: new ManualClock(), random: new SeededRandom(1), events: { event: () => {} } };

Deno.test("openArchive() returns the store with its settings, and nothing without --archive", async () => {
  const line =
    "serve --data d --archive /srv/archive --archive-every 1m --archive-keep 7d --archive-requests 5";
  const { options: { archive } } = await openArchive(options(SERVE, line), deps);
  const { store, sites, ...rest } = archive!;
  assert.equal(store.name, "/srv/archive");
  assert.ok(sites !== undefined);
  assert.deepEqual(rest, { everyMs: 60_000, keepMs: 604_800_000, requestsPerSecond: 5, uploadsMax: 16 });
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

Deno.test("serve rejects invalid archive keys, two kinds of encryption, and a key for a directory", async () => {
  const key = new Uint8Array(32).toBase64();
  const read = (flags: string, text = key) =>
    options(SERVE, `serve --data d --archive s3://backups --archive-key-file k ${flags}`, {}, { k: text });
  assert.deepEqual(read("", `${key}\r\n${key}\n`).archiveEncryption, { kind: "customer", keys: [key, key] });
  assert.throws(() => read("", ""), /key 1 is not 32 bytes in base64/);
  assert.throws(() => read("", `${key}\n${"ab".repeat(32)}`), /key 2 is not 32 bytes in base64/);
  assert.throws(() => read("--archive-kms-key id"), /specify only one of them/);
  await assert.rejects(openArchive({ ...read(""), archive: "/srv/archive" }, deps), {
    name: "UsageError",
    message: /use disk encryption/,
  });
});
