import { deepStrictEqual, ok } from "node:assert/strict";
import { FakeNodeService } from "../../../tests/support/fake_node_service.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ADMIN } from "../../common/principal.ts";
import { Access } from "./access.ts";
import { AdminTokenFile } from "./admin_tokens.ts";
import { digestOf } from "./tokens.ts";

const LONG = "a-token-that-is-long-enough";

Deno.test("Access follows changes to the token file, and keeps its tokens while the file is unusable", async () => {
  const path = await Deno.makeTempFile();
  const clock = new ManualClock();
  const logged: string[] = [];
  const token = new AdminTokenFile({ path, tokens: ["old"] }, clock, {
    event: (name) => name !== "secret_weak" && logged.push(name),
  });
  const access = new Access(new FakeNodeService(), { clock, random: new SeededRandom(1), token });
  const isAdmin = (candidate: string | undefined): boolean => {
    try {
      return access.admit(candidate) === ADMIN;
    } catch {
      return false;
    }
  };
  /** Writes or deletes the file, and returns the tokens that are accepted a second later. */
  const acceptedWith = async (text: string | undefined) => {
    await (text === undefined ? Deno.remove(path) : Deno.writeTextFile(path, text));
    await clock.advance(1_000);
    return ["old", "new", "", undefined].filter(isAdmin);
  };
  deepStrictEqual(await acceptedWith("old\n"), ["old"]);
  deepStrictEqual(await acceptedWith("old\nnew\n"), ["old", "new"]);
  deepStrictEqual((await access.passwordOf("admin"))?.digests, ["old", "new"].map(digestOf));
  deepStrictEqual(await acceptedWith("new\n"), ["new"]);
  deepStrictEqual(logged.splice(0), ["token_file_changed", "token_file_changed"]);
  for (const text of ["", "\n", "old new", "old\nnew\nthird", undefined]) {
    deepStrictEqual(await acceptedWith(text), ["new"]);
    ok(access.tokenFileProblem()?.startsWith(`Cannot use ${path} for --token-file: `));
  }
  deepStrictEqual(logged, Array(3).fill("token_file_unusable"), "each distinct error is logged once");
  await Deno.writeTextFile(path, "new");
  deepStrictEqual(access.tokenFileProblem(), undefined, "a repair is noticed immediately");
  await Deno.remove(path);
});

Deno.test("AdminTokenFile does not read a pipe or device again", () => {
  const logged: string[] = [];
  const events = { event: (name: string) => logged.push(name) };
  const file = new AdminTokenFile({ path: "/dev/null", tokens: [LONG] }, new ManualClock(), events);
  deepStrictEqual([file.digests, logged], [[digestOf(LONG)], []]);
});

Deno.test("a reload turns no comment into a token, and no token into a comment", async () => {
  const path = await Deno.makeTempFile();
  const cases: readonly (readonly [first: string, versions: string[], accepted: string[]])[] = [
    ["old", ["#old\nnew"], ["new"]],
    ["old", ["#old"], ["old"]],
    ["old", ["#note\nold", "#note"], ["old"]],
    ["#old", ["#note\n#old\nnew"], ["#old", "new"]],
    ["#old", ["#old\nnew", "new", "#old\nnew", "#old"], ["new"]],
    ["#old", ["#note\n#old", "#old", "#note"], ["#old"]],
    ["#old", ["#note\n#other", "#note"], ["#old"]],
    ["#old", ["##old"], ["#old"]],
    ["#old", ["#sixteen-letters"], ["#sixteen-letters"]],
    ["#old", ["#fifteen-digits"], ["#old"]],
    ["old", [`#${LONG}`], ["old"]],
    ["#old", ["#old", "", `#${LONG}`], [`#${LONG}`]],
    ["#old", ["#production", "#production\nnew"], ["new"]],
  ];
  for (const [first, versions, accepted] of cases) {
    const clock = new ManualClock();
    const file = new AdminTokenFile({ path, tokens: [first] }, clock, { event() {} });
    let digests;
    for (const text of versions) {
      await Deno.writeTextFile(path, text);
      await clock.advance(1_000);
      digests = file.digests;
    }
    deepStrictEqual(digests, accepted.map(digestOf), JSON.stringify([first, versions]));
  }
  await Deno.remove(path);
});

Deno.test("AdminTokenFile warns about a token that is short or looks like a comment", () => {
  for (const token of ["//production", `#${LONG}`]) {
    const logged: unknown[] = [];
    new AdminTokenFile({ path: "/dev/null", tokens: [token] }, new ManualClock(), {
      event: (name, facts) => logged.push(name, JSON.stringify(facts).includes(token)),
    });
    deepStrictEqual(logged, ["secret_weak", false]);
  }
});

Deno.test("AdminTokenFile checks its file once a second, and logs an error again after a recovery", () => {
  const directory = Deno.makeTempDirSync();
  const [path, clock, logged] = [`${directory}/token`, new ManualClock(), [] as string[]];
  try {
    Deno.mkdirSync(path);
    const file = new AdminTokenFile({ path, tokens: [LONG] }, clock, { event: (name) => logged.push(name) });
    const after = (byMs: number) => (clock.advance(byMs), [file.digests, logged.splice(0)]);
    const [old, changed] = [[digestOf(LONG)], [digestOf("new")]];
    deepStrictEqual(after(0), [old, ["token_file_unusable"]]);
    Deno.removeSync(path);
    Deno.writeTextFileSync(path, "new");
    deepStrictEqual([after(999), after(1)], [[old, []], [changed, ["token_file_changed", "secret_weak"]]]);
    Deno.removeSync(path);
    Deno.mkdirSync(path);
    deepStrictEqual(after(1_000), [changed, ["token_file_unusable"]]);
    Deno.removeSync(path);
    deepStrictEqual([after(1_000), after(1_000)], [[changed, ["token_file_unusable"]], [changed, []]]);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test("AdminTokenFile reads neither standard input nor a device that replaced its file", () => {
  const directory = Deno.makeTempDirSync();
  const [path, errors] = [`${directory}/token`, [] as unknown[]];
  try {
    const files = [path, "/dev/stdin"].map((path) =>
      new AdminTokenFile({ path, tokens: [LONG] }, new ManualClock(), {
        event: (_name, facts) => errors.push((facts as { error?: string }).error),
      })
    );
    Deno.symlinkSync("/dev/null", path);
    for (const { digests } of files) deepStrictEqual(digests, [digestOf(LONG)]);
    deepStrictEqual(errors, ["it is not a regular file"]);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});
