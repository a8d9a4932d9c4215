import { match, notStrictEqual, ok, strictEqual } from "node:assert/strict";
import project from "../../deno.json" with { type: "json" };
import { programVersion, versionOfTree } from "./program_version.ts";

/** A repository with one commit. */
async function repository() {
  const folder = `${await Deno.makeTempDir({ prefix: "walraft-version-" })}/`;
  const git = async (...args: string[]) => {
    const identity = ["-c", "user.name=a", "-c", "user.email=a@a"];
    const { stdout, stderr, success } = await new Deno.Command("git", {
      args: [...identity, ...args],
      cwd: folder,
    })
      .output();
    strictEqual(success, true, new TextDecoder().decode(stderr));
    return new TextDecoder().decode(stdout).trim();
  };
  await git("init", "-q");
  Deno.mkdirSync(`${folder}core`);
  Deno.writeTextFileSync(`${folder}core/a.ts`, "1");
  await git("add", ".");
  await git("commit", "-qm", "one");
  const commit = (await git("rev-parse", "HEAD")).slice(0, 8);
  return { folder, git, commit, [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
}

Deno.test("versionOfTree() appends the commit to development versions only", async () => {
  await using tree = await repository();
  strictEqual(await versionOfTree("0.2.0", tree.folder), "0.2.0");
  strictEqual(await versionOfTree("0.3.0-dev", tree.folder), `0.3.0-dev.g${tree.commit}`);
  await tree.git("tag", "-am", "a tag changes nothing", "v9");
  strictEqual(await versionOfTree("0.3.0-dev", tree.folder), `0.3.0-dev.g${tree.commit}`);
});

Deno.test("versionOfTree() gives each modified work tree a distinct version", async () => {
  await using tree = await repository();
  const versions: string[] = [];
  const note = async () => versions.push(await versionOfTree("0.2.0", tree.folder));
  await note();
  Deno.writeTextFileSync(`${tree.folder}core/a.ts`, "2");
  await note();
  Deno.writeTextFileSync(`${tree.folder}core/b.ts`, "imported by a.ts");
  await note();
  Deno.writeTextFileSync(`${tree.folder}core/b.ts`, "imported by a.ts, and changed");
  await note();
  strictEqual(new Set(versions).size, 4, versions.join());
  for (const version of versions.slice(1)) match(version, /^0\.2\.0-x[0-9a-f]{8}$/);
  strictEqual(
    await versionOfTree("0.2.0", tree.folder),
    versions.at(-1),
    "the same tree has the same version",
  );
  match(
    await versionOfTree("0.3.0-dev", tree.folder),
    new RegExp(`^0\\.3\\.0-dev\\.g${tree.commit}\\.x[0-9a-f]{8}$`),
  );
});

Deno.test("versionOfTree() ignores an enclosing repository", async () => {
  await using tree = await repository();
  strictEqual(await versionOfTree("0.3.0-dev", `${tree.folder}core/`), "0.3.0-dev");
});

Deno.test("programVersion() uses Git only when running from source", async () => {
  const source = await programVersion(import.meta.url);
  ok(source.startsWith(project.version), source);
  strictEqual(await programVersion("file:///cache/walraft.js"), project.version);
  if (project.version.endsWith("-dev")) notStrictEqual(source, project.version);
});
