import assert from "node:assert/strict";
import { archivePlace } from "./archive_place.ts";

Deno.test("archivePlace() parses buckets and directories and ignores extra slashes", () => {
  assert.deepEqual(archivePlace("s3://backups"), { bucket: "backups", prefix: "" });
  assert.deepEqual(archivePlace("s3://backups//a/b/"), { bucket: "backups", prefix: "a/b" });
  assert.deepEqual(archivePlace("file:///srv/a%20b/"), { directory: "/srv/a b" });
  assert.deepEqual(archivePlace("old:new/"), { directory: `${Deno.cwd()}/old:new` });
});

Deno.test("archivePlace() does not treat a mistyped URL as a directory", () => {
  for (
    const url of ["s3:/backups/a", "s3:backups", "s3://", "s3://backups/a?b", "gs://b/a", "file://a", "~/a"]
  ) {
    assert.throws(() => archivePlace(url), { message: /^Cannot use ".*" as an archive: / }, url);
  }
  assert.throws(() => archivePlace("https://store.example/backups"), { message: /AWS_ENDPOINT_URL_S3/ });
});
