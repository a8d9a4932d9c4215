// @ts-check
/**
 * Copies the npm package's program into the user's cache. A node starts child processes and reads assets for as long
 * as it runs, so it must not use files that an upgrade replaces. This file is plain JavaScript, because the npm launcher
 * imports it too.
 */
import { createHash, randomUUID } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import process from "node:process";

const HASH_DIGITS = 32;

/** Returns the possible cache directories, in the same order as the single executable. */
export function cacheFolders(/** @type {number | undefined} */ userId) {
  const { XDG_CACHE_HOME = "", HOME = "" } = process.env;
  return [
    ...(path.isAbsolute(XDG_CACHE_HOME) ? [`${XDG_CACHE_HOME}/walraft`] : []),
    ...(path.isAbsolute(HOME) && fs.existsSync(HOME) ? [`${HOME}/.cache/walraft`] : []),
    `${os.tmpdir()}/walraft-${userId}`,
  ];
}

/**
 * Creates a directory and checks that this user owns it, so that another user cannot plant a program in it.
 * @param {string} folder
 * @param {number | undefined} userId
 */
export function ownFolder(folder, userId) {
  try {
    fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
    const stat = fs.lstatSync(folder);
    return stat.isDirectory() && stat.uid === userId;
  } catch {
    return false;
  }
}

/**
 * Returns the directory of a copy that is named after its content. It restores missing files, and concurrent calls write
 * identical ones. No copy is ever removed, because an idle node may still need it.
 * @param {string} source the program's directory
 * @param {string} folder the cache directory
 */
export function keepProgram(source, folder) {
  const files = fs.readdirSync(source).sort().map((name) => ({
    name,
    bytes: fs.readFileSync(path.join(source, name)),
  }));
  const hash = createHash("sha256");
  for (const { name, bytes } of files) hash.update(`${name}\0${bytes.length}\0`).update(bytes);
  const kept = path.join(folder, `program-${hash.digest("hex").slice(0, HASH_DIGITS)}`);
  fs.mkdirSync(kept, { recursive: true, mode: 0o700 });
  for (const { name, bytes } of files) {
    const target = path.join(kept, name);
    if (fs.statSync(target, { throwIfNoEntry: false })?.size === bytes.length) continue;
    const temporary = `${kept}.${randomUUID()}.tmp`;
    try {
      writeDurably(temporary, bytes);
      fs.renameSync(temporary, target);
    } finally {
      fs.rmSync(temporary, { force: true });
    }
  }
  return kept;
}

/** A power failure must not leave an incomplete file under its final name. */
function writeDurably(/** @type {string} */ target, /** @type {Uint8Array} */ bytes) {
  const file = fs.openSync(target, "wx", 0o600);
  try {
    fs.writeFileSync(file, bytes);
    fs.fsyncSync(file);
  } finally {
    fs.closeSync(file);
  }
}
