import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { readAssetsNextTo, restoreProgramFiles } from "../../core/sql/wasm/asset_url.ts";
import { cacheFolders, keepProgram, ownFolder } from "./program_cache.js";

const PACKAGED_PROGRAM = "/dist/npm/program/walraft.js";
const NEEDED_PERMISSIONS = ["read", "write", "env"] as const;

let kept: string | undefined;

/**
 * Returns the program that an embedded node starts its executors from. For the npm package, that is a copy in the cache if
 * one can be made. Later nodes of this process use the same copy, because the package may have been upgraded by then.
 */
export function keptProgram(entry: string): string {
  const isPermitted = NEEDED_PERMISSIONS.every((name) =>
    Deno.permissions.querySync({ name }).state === "granted"
  );
  restoreProgramFiles();
  if (kept !== undefined || !isPermitted || !entry.endsWith(PACKAGED_PROGRAM)) return kept ?? entry;
  const [path, userId] = [fileURLToPath(entry), ownUserId()];
  for (const folder of userId === undefined ? [] : orUndefined(() => cacheFolders(userId)) ?? []) {
    const makeCopy = (): string | undefined =>
      orUndefined(() => ownFolder(folder, userId) ? keepProgram(dirname(path), folder) : undefined);
    const copy = makeCopy();
    if (copy === undefined) continue;
    const files = readdirSync(copy).map((name) => join(copy, name));
    kept = pathToFileURL(join(copy, basename(path))).href;
    let isRestorable = true;
    readAssetsNextTo(kept, () => {
      // After an upgrade, the package yields another copy, so further attempts would only block the main thread.
      if (isRestorable && !files.every(existsSync)) isRestorable = (makeCopy() ?? copy) === copy;
    });
    return kept;
  }
  return entry;
}

/** The disk may be full or read-only, or a `--deny` flag may apply. The package's own files work until they are replaced. */
function orUndefined<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/** Without the permission for `Deno.uid()`, which a node does not otherwise need, a new file shows the user. */
function ownUserId(): number | undefined {
  try {
    if (Deno.permissions.querySync({ name: "sys", kind: "uid" }).state === "granted") {
      return Deno.uid() ?? undefined;
    }
    const path = Deno.makeTempFileSync({ prefix: "walraft-" });
    const { uid } = Deno.statSync(path);
    Deno.removeSync(path);
    return uid ?? undefined;
  } catch {
    return undefined;
  }
}
