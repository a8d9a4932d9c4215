import { resolve } from "node:path";
import { fileURLToPath } from "node:url";

/** The location of an archive. `directory` is an absolute path. */
export type ArchivePlace = { readonly directory: string } | {
  readonly bucket: string;
  readonly prefix: string;
};

/**
 * Matches anything that looks like a URL, including the typo `s3:/bucket`. If that typo were accepted as a
 * directory, the archive would be stored locally and lost along with the machine.
 */
const LIKE_URL = /^(?:s3:|[a-z][a-z0-9+.-]+:\/)/i;
const S3_URL = /^s3:\/\/([a-z0-9][a-z0-9._-]+)(?:\/+([^?#%]*?))?\/*$/i;

/** Parses `s3://BUCKET/PREFIX`, `file:///DIR` or a directory path. Throws on anything else. */
export function archivePlace(url: string): ArchivePlace {
  const rejection = (reason: string) => new Error(`Cannot use "${url}" as an archive: ${reason}`);
  if (/^~(\/|$)/.test(url)) throw rejection("the shell did not expand ~; use the full path");
  if (!LIKE_URL.test(url)) return { directory: resolve(url) };
  if (/^file:\/\/(localhost)?\//.test(url)) return { directory: resolve(fileURLToPath(url)) };
  const [, bucket, prefix = ""] = S3_URL.exec(url) ?? [];
  if (bucket !== undefined) return { bucket, prefix };
  const advice = /^https?:/i.test(url) ? "; set the store's address in AWS_ENDPOINT_URL_S3" : "";
  throw rejection(`it must be s3://BUCKET/PREFIX or a directory${advice}`);
}
