import { match, notStrictEqual, ok, strictEqual } from "node:assert/strict";
import project from "../../deno.json" with { type: "json" };
import { programVersion, versionOfTree } from "./program_version.ts";

/** A repository with one commit. */
async function repository() {
  const directory = `${await Deno.makeTempDir({ prefix: "walraft-version-" })}/`;
  const git = async (...args: string[]) => {
    const identity = ["-c", "user.name=a", "-c", "user.email=a@a"];
    const { stdout, stderr, success } = await new Deno.Command("git", {
      args: [...identity, ...args],
      cwd: directory,
    })
      .output();
    strictEqual(success, true, new TextDecoder().decode(stderr));
    return new TextDecoder().decode(stdout).trim();
  };
  await git("init", "-q");
  Deno.mkdirSync(`${directory}core`);
  Deno.writeTextFileSync(`${directory}core/a.ts`, "1");
  await git("add", ".");
  await git("commit", "-qm", "one");
  const commit = (await git("rev-parse", "HEAD")).slice(0, 8);
  return { directory, git, commit, [Symbol.asyncDispose]: () => Deno.remove(directory, { recursive: true }) };
}

Deno.test("versionOfTree() appends the commit to development versions only", async () => {
  await using tree = await repository();
  strictEqual(await versionOfTree("0.2.0", tree.directory), "0.2.0");
  strictEqual(await versionOfTree("0.3.0-dev", tree.directory), `0.3.0-dev.g${tree.commit}`);
  await tree.git("tag", "-am", "a tag changes nothing", "v9");
  strictEqual(await versionOfTree("0.3.0-dev", tree.directory), `0.3.0-dev.g${tree.commit}`);
});

Deno.test("versionOfTree() gives each modified work tree a distinct version", async () => {
  await using tree = await repository();
  const versions: string[] = [];
  const note = async () => versions.push(await versionOfTree("0.2.0", tree.directory));
  await note();
  Deno.writeTextFileSync(`${tree.directory}core/a.ts`, "2");
  await note();
  Deno.writeTextFileSync(`${tree.directory}core/b.ts`, "imported by a.ts");
  await note();
  Deno.writeTextFileSync(`${tree.directory}core/b.ts`, "imported by a.ts, and changed");
  await note();
  strictEqual(new Set(versions).size, 4, versions.join());
  for (const version of versions.slice(1)) match(version, /^0\.2\.0-x[0-9a-f]{8}$/);
  strictEqual(
    await versionOfTree("0.2.0", tree.directory),
    versions.at(-1),
    "the same tree has the same version",
  );
  match(
    await versionOfTree("0.3.0-dev", tree.directory),
    new RegExp(`^0\\.3\\.0-dev\\.g${tree.commit}\\.x[0-9a-f]{8}$`),
  );
});

Deno.test("versionOfTree() ignores an enclosing repository", async () => {
  await using tree = await repository();
  strictEqual(await versionOfTree("0.3.0-dev", `${tree.directory}core/`), "0.3.0-dev");
});

Deno.test("programVersion() uses Git only when running from source", async () => {
  const source = await programVersion(import.meta.url);
  ok(source.startsWith(project.version), source);
  strictEqual(await programVersion("file:///cache/walraft.js"), project.version);
  if (project.version.endsWith("-dev")) notStrictEqual(source, project.version);
});
