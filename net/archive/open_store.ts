import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { ObjectStore } from "../../core/archive/object_store.ts";
import { FolderStore } from "./folder_store.ts";
import { type AwsSources, readAwsSettings } from "./s3/aws_settings.ts";
import { S3Store } from "./s3/s3_store.ts";
import type { StoreDeps } from "./store_deps.ts";

/**
 * The store at a URL: `s3://BUCKET/PREFIX`, `file:///DIR` or a folder. Throws Error for what is neither, and where there are no
 * keys; nothing is asked over the network.
 */
export function openStore(url: string, deps: StoreDeps, sources: AwsSources = SYSTEM): ObjectStore {
  const [, scheme] = /^([a-z][a-z0-9+.-]+):\/\//i.exec(url) ?? [];
  if (scheme === undefined) return new FolderStore(resolve(url), deps.clock);
  if (scheme === "file") return new FolderStore(resolve(fileURLToPath(url)), deps.clock);
  const [, bucket, prefix = ""] = /^s3:\/\/([a-z0-9][a-z0-9._-]+)(?:\/+(.*?))?\/*$/i.exec(url) ?? [];
  if (bucket === undefined || /[?#%]/.test(prefix)) {
    throw new Error(`Cannot use "${url}" as an archive: it must be s3://BUCKET/PREFIX, or a folder`);
  }
  try {
    return new S3Store(bucket, prefix, () => readAwsSettings(sources), deps);
  } catch (cause) {
    throw new Error(`Cannot use ${url} as an archive: ${cause instanceof Error ? cause.message : cause}`, {
      cause,
    });
  }
}

const SYSTEM: AwsSources = {
  variable: (name) => Deno.env.get(name),
  readFile: (path) => readFileSync(path, "utf8"),
};
