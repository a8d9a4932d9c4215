import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { measureHost } from "./host_usage.ts";

const MIB = 1024 * 1024;
/** Holds an unlinked file twice and a string of 8 MB until its input ends. */
const CHILD = "exec 3<tmp/spill 4<tmp/spill; rm tmp/spill; s=$(printf %8000000s); echo; read -r line";

Deno.test("measureHost() counts every file and process", { ignore: Deno.build.os !== "linux" }, async () => {
  const cwd = Deno.makeTempDirSync({ prefix: "walraft usage " });
  for (const name of ["db", "raft/log", "tmp"]) Deno.mkdirSync(`${cwd}/${name}`, { recursive: true });
  const files = { "db/a.db": 1, "raft/log/1": 2, "tmp/upload": 1, "tmp/spill": 3, "reserve": 3 };
  for (const [name, mib] of Object.entries(files)) {
    Deno.writeFileSync(`${cwd}/${name}`, randomBytes(mib * MIB));
  }
  const child = new Deno.Command("sh", { args: ["-c", CHILD], cwd, stdin: "piped", stdout: "piped" }).spawn();
  for await (const _ of child.stdout) break;
  // Repeating the child makes its memory stand out from this process's. The last process does not exist.
  const { directory, residentBytes } = await measureHost(cwd, [...Array(500).fill(child.pid), 2 ** 30]);
  await child.stdin.close();
  await child.status;
  Deno.removeSync(cwd, { recursive: true });
  deepStrictEqual(Object.values(directory!).map((bytes) => Math.round(bytes / MIB)), [1, 2, 4, 3]);
  ok(residentBytes! > 500 * 8e6, `${residentBytes}`);
  strictEqual((await measureHost(cwd, [])).directory?.fileBytes, 0);
});
