import { deepStrictEqual, throws } from "node:assert/strict";
import type { MountOptions } from "../../mount/mount_options.ts";
import { parseCommandLine } from "../arguments.ts";
import { readUser } from "./user_option.ts";

function parse(line: string) {
  return (parseCommandLine(`mount ${line}`.split(" "), {}, () => "", "") as { options: MountOptions })
    .options;
}

Deno.test("mount: leaves everything after -- to the command", () => {
  const { directory, files, command, imports } = parse(
    "a:1 --files f --replicate a=b.db=x --replicate c=y -- app --import :1 b:2 -- -h",
  );
  deepStrictEqual(files, [{ name: "a=b.db", database: "x" }, { name: "c", database: "y" }]);
  deepStrictEqual([directory, imports, command.join(" ")], ["a:1", false, "app --import :1 b:2 -- -h"]);
});

Deno.test("mount: accepts paths, and an asterisk in the name of an existing file", () => {
  const directory = Deno.makeTempDirSync();
  try {
    Deno.mkdirSync(`${directory}/a*`);
    const { files } = parse(
      `${directory} --files f --replicate a*=w --replicate a=x --replicate ab/c=y --replicate b/c?=z`,
    );
    deepStrictEqual(files.map(({ name }) => name), ["a*", "a", "ab/c", "b/c?"]);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test("mount: rejects a command line whose meaning is unclear", () => {
  const cases = {
    "dir": /Cannot mount without --files/,
    "dir --replicate a.db=a --replicate b.db=a-files":
      /--database 'a,a-files,a-files2'.*upload dir --replicate a.db=a --replicate b.db=a-files --files a-files2\n.*set-aside.*--exclude '\*'$/s,
    "dir --replicate a.db": /must be NAME=DATABASE/,
    "dir --replicate /dir/a.db=a": /relative path inside the directory/,
    "dir --replicate a/../../b=a": /relative path inside the directory/,
    "dir --replicate ./a=a": /relative path inside the directory/,
    "dir --replicate a/=a": /relative path inside the directory/,
    "dir --replicate *.db=a": /cannot be a pattern/,
    "dir --replicate */a.db=a": /cannot be a pattern/,
    "dir --replicate a=x --replicate a/b=y": /both a database and the directory/,
    "dir --replicate a-wal/b=x --replicate a=y": /both a database and the directory/,
    "dir --replicate a.db-wal=a": /only the database file/,
    "dir --replicate a=x --replicate b=x": /only once/,
    "dir --replicate a=x --replicate a=y": /only once/,
    "dir --replicate a=x app --url b": /"app" is not expected; put the command after --/,
    "--replicate a=x -- app serve": /missing required argument 'directory'/,
  };
  for (const [line, message] of Object.entries(cases)) throws(() => parse(line), message, line);
});

Deno.test("readUser() accepts names and numbers, and rejects anything else", () => {
  deepStrictEqual(["app", "0:staff", "1a:007"].map(readUser), [
    { user: "app", group: undefined },
    { user: 0, group: "staff" },
    { user: "1a", group: 7 },
  ]);
  for (const text of ["", "a:", ":a", "a:b:c", "-1", "4294967295", "a b"]) {
    throws(() => readUser(text), /specify USER or USER:GROUP/, text);
  }
});

Deno.test("mount: --user implies --allow-other, and WALRAFT_USER has no effect", () => {
  const { user, allowsOthers } = parse("data --files f --user 5");
  deepStrictEqual([user, allowsOthers], [{ user: 5, group: undefined }, true]);
  const parsed = parseCommandLine(["mount", "data", "--files=f"], { WALRAFT_USER: "a" }, () => "", "");
  deepStrictEqual((parsed as { options: MountOptions }).options.user, undefined);
});
