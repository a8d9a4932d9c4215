#!/usr/bin/env node
// @ts-check
/**
 * The npm package's `walraft` command. It downloads Deno from npm on the first run, and uses Deno to run the
 * program. This file is plain JavaScript without dependencies, because npm links it as is.
 */
import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { cacheFolders, keepProgram, ownFolder } from "../../embedded/program_cache.js";

const ROOT = path.resolve(fileURLToPath(import.meta.url), "../../../..");
/** The build script exists only in a clone of the repository. */
const BUILD_SCRIPT = path.join(ROOT, "net/cli/packaging/build_package.ts");
/** Written by the build script. */
const PROGRAM = path.join(ROOT, "dist/npm/program");
const LAUNCH = path.join(PROGRAM, "launch.json");
/** These run for a long time, and read the program's files again meanwhile. */
const LONG_COMMANDS = ["serve", "cluster", "dev", "demo", "mount"];
const IS_LINUX = process.platform === "linux";
const IS_MOUNT = process.argv[2] === "mount" && IS_LINUX;
// Without a listener, SIGUSR1 would open Node's debugger.
process.on("SIGUSR1", () => {});

/**
 * Subdirectories of the cache directory. The npm subdirectory is used only if there is no writable home
 * directory.
 */
const [DENO_CACHE, NPM_CACHE] = ["deno_dir", "npm"];

/** Deno obeys these variables, but they are meant for other programs. */
const RUNTIME_VARIABLES = ["NODE_OPTIONS", "DENO_V8_FLAGS", "OTEL_DENO", "COMPLETE"];
/** npm runs on Node.js, and may need its options for certificates or proxies. */
const NPM_OPTIONS = process.env.NODE_OPTIONS?.match(/--use-(?:openssl-ca|system-ca|env-proxy)\b/g)?.join(" ");
for (const name of RUNTIME_VARIABLES) delete process.env[name];

/**
 * @param {string} text
 * @returns {never}
 */
function fail(text) {
  fs.writeSync(2, `walraft: ${text}\n`);
  process.exit(70);
}

function checkLibrary() {
  if (!IS_LINUX || process.report === undefined) return;
  // Without `excludeNetwork`, `getReport` does reverse DNS lookups for open connections.
  Object.assign(process.report, { excludeNetwork: true });
  const { header } = /** @type {{ header: Record<string, unknown> }} */ (process.report.getReport());
  if (header.glibcVersionRuntime !== undefined) return;
  fail(
    "Cannot run on this Linux system: Deno needs glibc, which systems such as Alpine lack. Use a system or image with glibc, " +
      "such as Debian or node:26-slim. The client library works without it.",
  );
}

function isWritable(/** @type {string} */ folder) {
  try {
    fs.accessSync(folder, fs.constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

function cacheFolder() {
  const userId = process.getuid?.();
  const folders = cacheFolders(userId);
  return folders.find((folder) => ownFolder(folder, userId) && isWritable(folder)) ??
    fail(
      `Cannot write to ${
        folders.join(" or ")
      }: set XDG_CACHE_HOME to a directory that you own, with 100 MB free`,
    );
}

/** Returns the directory to run the program from. Long-running commands use a copy, which npm cannot replace. */
function programFolder(/** @type {string} */ folder) {
  if (!process.argv.slice(2).some((word) => LONG_COMMANDS.includes(word))) return PROGRAM;
  try {
    return keepProgram(PROGRAM, folder);
  } catch (error) {
    const reason = error instanceof Error ? error.message : error;
    fs.writeSync(
      2,
      `walraft: Cannot copy the program to ${folder} (${reason}); stop this command before you upgrade the package\n`,
    );
    return PROGRAM;
  }
}

/**
 * Returns the path of Deno in the cache directory, installing Deno first if necessary. Each installation uses
 * its own temporary directory, so that concurrent runs do not write to the same files.
 * @param {string} version
 * @param {string} folder
 */
function keepDeno(version, folder) {
  const kept = path.join(folder, `deno-${version}`);
  if (fs.existsSync(kept)) return kept;
  checkLibrary();
  fs.writeSync(2, `walraft: Downloading Deno ${version} from npm into ${folder} (first run only)\n`);
  const temporary = `${kept}.${randomUUID()}.tmp`;
  const removeTemporary = () => fs.rmSync(temporary, { recursive: true, force: true });
  process.on("exit", removeTemporary);
  try {
    fs.mkdirSync(temporary);
    const found = installDeno(version, temporary);
    // Sync before linking, so that a power failure cannot leave an incomplete binary under the final name.
    const file = fs.openSync(found, "r");
    fs.fsyncSync(file);
    fs.closeSync(file);
    try {
      fs.linkSync(found, kept);
    } catch {
      // If the file exists, a concurrent run created it. Keep that file, because running nodes use it to
      // start executors. If the file does not exist, the file system does not support hard links, so rename
      // instead.
      if (!fs.existsSync(kept)) fs.renameSync(found, kept);
    }
  } catch (error) {
    fail(`Cannot install Deno in ${folder}: ${error instanceof Error ? error.message : error}`);
  }
  removeTemporary();
  return kept;
}

/**
 * @param {string} version
 * @param {string} folder an empty directory
 * @returns {string} the path of the binary
 */
function installDeno(version, folder) {
  const nodeFolder = path.dirname(process.execPath);
  const { HOME = "", PATH = "" } = process.env;
  const npmBeside = path.join(nodeFolder, "npm");
  const options = {
    // Run outside the working directory, so that a surrounding project cannot affect what is installed.
    cwd: folder,
    encoding: /** @type {const} */ ("utf8"),
    input: "",
    env: {
      ...process.env,
      // A service may have no home directory, and no Node in its PATH.
      PATH: `${PATH}${path.delimiter}${nodeFolder}`,
      ...(isWritable(HOME) ? {} : { npm_config_cache: path.join(folder, NPM_CACHE) }),
      DENO_DIR: path.join(folder, DENO_CACHE),
      NO_COLOR: "1",
      // By default, npm retries for over a minute before it reports a network failure.
      npm_config_fetch_retry_mintimeout: "1000",
      npm_config_fetch_retry_maxtimeout: "5000",
      DENO_NO_UPDATE_CHECK: "1",
    },
  };
  const flags = "--no-global --no-save --no-audit --ignore-scripts --include=optional --prefer-offline";
  const installed = spawnSync(
    fs.existsSync(npmBeside) ? npmBeside : "npm",
    ["install", ...flags.split(" "), "--prefix", folder, `deno@${version}`],
    { ...options, env: { ...options.env, NODE_OPTIONS: NPM_OPTIONS } },
  );
  const findPath = ["eval", "--no-config", "console.log(Deno.execPath())"];
  const { status, stdout, stderr, error } = installed.status === 0
    ? spawnSync(process.execPath, [denoScript(folder), ...findPath], options)
    : installed;
  const found = stdout?.trim() ?? "";
  if (status === 0 && fs.existsSync(found)) return found;
  const [, said] = /^npm (?:error|ERR!) (?!code |errno |syscall )(.+)$/m.exec(stderr ?? "") ?? [];
  const reason = error?.message ?? said ?? `exit code ${status}: ${stderr.trim()}`;
  return fail(
    `Cannot download Deno ${version} from npm: the first run needs network access; retry when the registry is reachable (${reason})`,
  );
}

/** Returns the script of the installed package's command. With `bin-links=false`, npm creates no link to it. */
function denoScript(/** @type {string} */ folder) {
  const root = path.join(folder, "node_modules/deno");
  const { bin } = JSON.parse(fs.readFileSync(path.join(root, "package.json"), "utf8"));
  return path.join(root, bin.deno ?? bin);
}

/**
 * Does the work of the `prepare` script, which npm 12 and `--ignore-scripts` skip.
 *
 * @param {string} folder the cache directory
 */
function build(folder) {
  if (!fs.existsSync(BUILD_SCRIPT)) {
    fail(
      `Cannot run: the package in ${ROOT} was installed without its build script, and has no source to build from. ` +
        `Reinstall it with --ignore-scripts=false, or install a clone or the file made by "npm pack"`,
    );
  }
  const dist = path.join(ROOT, "dist");
  if (!isWritable(fs.existsSync(dist) ? dist : ROOT)) {
    fail(`Cannot build the program: ${dist} is not writable. Run "npm run prepare" in ${ROOT} as its owner`);
  }
  const { scripts } = JSON.parse(fs.readFileSync(path.join(ROOT, "package.json"), "utf8"));
  const [, version = ""] = /\bdeno@(\S+)/.exec(scripts.prepare) ?? [];
  const deno = keepDeno(version, folder);
  fs.writeSync(
    2,
    `walraft: Building the program in ${ROOT}, once, because npm did not run the build script\n`,
  );
  const { status, signal, stderr, error } = spawnSync(deno, [
    "run",
    "-A",
    BUILD_SCRIPT,
    "--folder",
    "--if-missing",
  ], {
    cwd: ROOT,
    encoding: "utf8",
    input: "",
    env: {
      ...process.env,
      ...(isWritable(process.env.HOME ?? "") ? {} : { DENO_DIR: path.join(folder, DENO_CACHE) }),
      NO_COLOR: "1",
      DENO_NO_UPDATE_CHECK: "1",
    },
  });
  if (status === 0) return;
  const output = error?.message ?? stderr.replace(/^Download .*\n/gm, "").trim();
  fail(
    `Cannot build the program (${signal ?? `exit code ${status}`}). The build needs the npm registry. ` +
      `Fix the error below and try again, or run "npm run prepare" in ${ROOT}\n${output}`,
  );
}

function readLaunch() {
  try {
    return JSON.parse(fs.readFileSync(LAUNCH, "utf8"));
  } catch {
    return fail(`Cannot read ${LAUNCH}: rebuild it with "npm run prepare" in ${ROOT}, or reinstall walraft`);
  }
}

/**
 * Returns a prefix that starts Deno with SIGUSR1 blocked, if `env` supports that. The signal would otherwise end Deno,
 * or open its debugger, before the program can ignore it.
 *
 * @param {string} deno
 */
function blockingPrefix(deno) {
  const [env, option] = ["/usr/bin/env", "--block-signal=USR1"];
  // env would read a path with "=" as a variable.
  const works = IS_LINUX && !deno.includes("=") &&
    spawnSync(env, [option, "--version"], { stdio: "ignore" }).status === 0;
  return works ? [env, option] : [];
}

if (process.platform === "win32") {
  fail(
    "Cannot run natively on Windows yet; install walraft in WSL. The client library works on Windows.",
  );
}
// npm installs the package even if `engines` does not match.
if (process.execve === undefined) {
  fail(`Cannot run on Node.js ${process.versions.node}; install Node.js 26 or later`);
}
const folder = cacheFolder();
if (!fs.existsSync(LAUNCH)) build(folder);
const launch = readLaunch();
const deno = keepDeno(launch.deno, folder);
const program = path.join(programFolder(folder), launch.program);
// The program needs FFI to ignore SIGUSR1, and then revokes it unless it mounts.
const args = [...launch.args, ...IS_LINUX ? ["--allow-ffi"] : [], program];
const env = {
  ...process.env,
  WALRAFT_SELF_COMMAND: JSON.stringify([deno, ...args]),
  WALRAFT_INSTALLED_COMMAND: JSON.stringify([process.execPath, process.argv[1]]),
  // The user's Deno cache, which holds the packages of projects that `walraft deploy` bundles.
  WALRAFT_USER_DENO_DIR: process.env.DENO_DIR ?? "",
  DENO_DIR: path.join(folder, DENO_CACHE),
  DENO_NO_UPDATE_CHECK: "1",
  // The mount's command gets the environment as it was before the launcher changed it.
  ...IS_MOUNT &&
    { WALRAFT_CALLER_ENVIRONMENT: gzipSync(fs.readFileSync("/proc/self/environ")).toString("base64") },
};
args.push(...process.argv.slice(2));
const [file = deno, ...leading] = [...blockingPrefix(deno), deno];
// A node that analyzed the program itself would keep about 150 MB for that. The run below reports any error.
if (process.argv[2] === "serve" || IS_MOUNT) {
  const flags = ["--no-config", "--no-lock", "--no-remote", "--no-npm"];
  const bundles = [program, path.join(path.dirname(program), "walraft_executor.js")];
  spawnSync(file, [...leading, "cache", ...flags, ...bundles], { env, stdio: "ignore" });
}
process.execve(file, [file, ...leading, ...args], env);
