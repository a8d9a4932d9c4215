/** Extracts releases from this repository's Git history, and registers tests that need them. */
import { fail } from "node:assert/strict";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { fileURLToPath, pathToFileURL } from "node:url";
import { inPart, isRotating, rotating } from "../support/rotation.ts";
import { sharedDirectory } from "../support/shared_directory.ts";

/** The first two releases both report version 0.1.0. */
export const FIRST_RELEASE = "e4ba31a8c4ee87bb5da9cd273acaa4c22901f282";
export const SECOND_RELEASE = "d8f59a3de960a67902263e694d3df98a9c0d0be4";
export const RELEASE_0_2 = "59d569dc0b9439c22b310d7e3d75e79339a8bbcd";
export const RELEASE_0_3 = "365f2a9a96a93ac798e61f7ada41337e3ec16170";
export const RELEASE_0_4 = "e607fefe27d4435d8d6362eea2a59eea09e7f1b1";
export const RELEASE_0_5 = "5ba0c275beafdafb790e4737a3e44aa95124f976";
export const RELEASE_0_6 = "0ddb930bae6fd74d501da3c707357712f7a50650";
export const RELEASE_0_7 = "d5194cd931c7da02efe749b899956cd2d11c86eb";
export const RELEASE_0_8 = "8d774bb4ebb5498998332575b2bf606007645551";
export const RELEASE_0_9 = "1fcd25d649b622805c3664af38dbbe87016fa1dd";
export const RELEASE_0_10 = "252f1d961f4b85c13a61e3f5f321022bf325ab61";
export const RELEASE_0_11 = "82751b99f9766cdfed709a112b02497ce88257d0";
export const RELEASE_0_12 = "494cf57de0f459b59dd9cae37d8f6744e1a34510";
export const RELEASE_0_13 = "a2044f464a93d0bc41ebfb15ea7d9b64cd2d56ef";
export const RELEASE_0_14 = "f48cf590c20451fb328070046391731b424f5963";

/** The only release whose programs must keep working, and whose nodes can share a cluster with this version. */
export const LAST_RELEASE = RELEASE_0_14;

/** The commits of all releases, oldest first. The stored data of each must open. Git servers reject abbreviated hashes. */
export const RELEASES: readonly string[] = [
  FIRST_RELEASE,
  SECOND_RELEASE,
  RELEASE_0_2,
  RELEASE_0_3,
  RELEASE_0_4,
  RELEASE_0_5,
  RELEASE_0_6,
  RELEASE_0_7,
  RELEASE_0_8,
  RELEASE_0_9,
  RELEASE_0_10,
  RELEASE_0_11,
  RELEASE_0_12,
  RELEASE_0_13,
  RELEASE_0_14,
];

/** The releases that this run covers. A rotating run covers the newest release and one older one. */
const COVERED_RELEASES: readonly string[] = isRotating
  ? [...rotating("older releases", RELEASES.slice(0, -1), 1), LAST_RELEASE]
  : inPart(RELEASES);

export interface Release {
  readonly commit: string;
  /** The release's source tree. All tests share it, so they must not write to it. */
  readonly directory: string;
  /** The release's `main.ts`, or its bundle. */
  readonly program: string;
}

/** The files needed to run a node, and the golden files. */
const PATHS = ["core", "net", "main.ts", "deno.json", "deno.lock", "tests/formats"];
/** Deno caches transpiled modules by path, so a release starts faster if its path never changes. */
const CACHE = `${Deno.env.get("XDG_CACHE_HOME") || `${homedir()}/.cache`}/walraft-test-releases`;
const COMMAND_MS_MAX = 180_000;
const REPOSITORY = fileURLToPath(new URL("../..", import.meta.url));

/** Registers one test for each of the given releases, and skips those that this run does not cover. */
export function testReleases(
  name: string,
  commits: readonly string[],
  body: (release: Release) => Promise<void>,
): void {
  for (const commit of commits) {
    Deno.test(
      `${name} (${commit.slice(0, 7)})`,
      { ignore: !COVERED_RELEASES.includes(commit) },
      (test) => releaseStep(test, commit, async (release) => await body(await readyToStart(release))),
    );
  }
}

/** Prepares a release for many starts. Most tests use the newest one, so a run that bundles also bundles that. */
export async function readyToStart(release: Release): Promise<Release> {
  const { commit, directory, program } = release;
  const config = `--config=${directory}/deno.json`;
  if (commit !== LAST_RELEASE || !Deno.env.get("TEST_PROGRAM")) {
    // Otherwise, the nodes of the first cluster would each transpile the release.
    await run(Deno.execPath(), "cache", config, program);
    return release;
  }
  const bundle = await sharedDirectory(`release-${commit}`, (target) => {
    const bundler = pathToFileURL(`${directory}/net/cli/packaging/bundle_program.ts`);
    const script = `import { bundleProgram } from "${bundler}"; await bundleProgram(...Deno.args);`;
    return run(Deno.execPath(), "eval", config, script, program, target);
  });
  return { ...release, program: `${bundle}/walraft.js` };
}

/** Runs a test step with a release. Without the Git history, the step fails in CI and is skipped elsewhere. */
export async function releaseStep(
  test: Deno.TestContext,
  commit: string,
  body: (release: Release, step: Deno.TestContext) => void | Promise<void>,
): Promise<void> {
  const name = `release ${commit.slice(0, 7)}`;
  let release: Release;
  try {
    release = await extractRelease(commit);
  } catch (error) {
    if (Deno.env.has("CI")) fail(`CI needs the Git history, but ${name} is missing: ${error}`);
    await test.step({ name: `${name}: skipped without the history: ${error}`, ignore: true, fn() {} });
    return;
  }
  await test.step(name, (step) => body(release, step));
}

/** Extracts a commit unless it is already cached. In a shallow clone, the commit is fetched first. */
export async function extractRelease(commit: string): Promise<Release> {
  const directory = `${CACHE}/${commit}`;
  const release = { commit, directory, program: `${directory}/main.ts` };
  if (existsSync(directory)) return release;
  await run("git", "cat-file", "-e", commit).catch(() => run("git", "fetch", "--depth=1", "origin", commit));
  await Deno.mkdir(CACHE, { recursive: true });
  const staging = await Deno.makeTempDir({ dir: CACHE, prefix: "staging-" });
  try {
    await run("git", "archive", "--prefix=tree/", "--output", `${staging}/tree.tar`, commit, "--", ...PATHS);
    await run("tar", "-xf", `${staging}/tree.tar`, "-C", staging);
    await Deno.rename(`${staging}/tree`, directory);
  } catch (error) {
    // The rename fails if a parallel test extracted the same release first.
    if (!existsSync(directory)) throw error;
  } finally {
    await Deno.remove(staging, { recursive: true });
  }
  return release;
}

async function run(command: string, ...args: string[]): Promise<void> {
  const { success, stderr } = await new Deno.Command(command, {
    args,
    cwd: REPOSITORY,
    env: { GIT_TERMINAL_PROMPT: "0" },
    stdin: "null",
    signal: AbortSignal.timeout(COMMAND_MS_MAX),
  }).output();
  if (!success) throw new Error(`${command} ${args[0]}: ${new TextDecoder().decode(stderr).trim()}`);
}
