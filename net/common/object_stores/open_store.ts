import { readFileSync } from "node:fs";
import { messageOf } from "../../../core/base/thrown.ts";
import { archivePlace } from "./archive_place.ts";
import { DirectoryStore } from "./directory_store.ts";
import { type AwsSources, readAwsSettings } from "./s3/aws_settings.ts";
import { S3Store } from "./s3/s3_store.ts";
import type { OpenStore, StoreDeps } from "./store_deps.ts";

/**
 * Opens the store at `s3://BUCKET/PREFIX`, `file:///DIR` or a directory path. Throws if the URL is invalid or
 * S3 credentials are missing. Makes no network requests.
 */
export function openStore(url: string, deps: StoreDeps, sources: AwsSources = SYSTEM_SOURCES): OpenStore {
  const place = archivePlace(url);
  if ("directory" in place) {
    if (deps.encryption === undefined) return new DirectoryStore(place.directory, deps.clock, deps.volume);
    throw new Error(
      `Cannot use an encryption key with the directory ${url}: only a bucket supports one; use disk encryption`,
    );
  }
  try {
    return new S3Store(place.bucket, place.prefix, () => readAwsSettings(sources), deps);
  } catch (cause) {
    throw new Error(`Cannot use ${url} as an archive: ${messageOf(cause)}`, { cause });
  }
}

export const SYSTEM_SOURCES: AwsSources = {
  variable: (name) => Deno.env.get(name),
  readFile: (path) => readFileSync(path, "utf8"),
};
