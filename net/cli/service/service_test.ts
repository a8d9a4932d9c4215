import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { parseAllDocuments } from "yaml";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { runCommandLine } from "../command_line.ts";

/** An existing file whose path has no spaces. */
const SECRET_FILE = await Deno.makeTempFile();
globalThis.addEventListener("unload", () => Deno.removeSync(SECRET_FILE));
Deno.writeTextFileSync(SECRET_FILE, "s".repeat(32));
const PROGRAM = [Deno.execPath(), "run", "/opt/wal raft/main.ts"];

async function print(words: readonly string[], environment = {}) {
  const context = capturedContext({ selfCommand: PROGRAM, environment });
  const code = await runCommandLine(["service", ...words], context);
  return { code, unit: context.output.out, error: context.output.err };
}

const GIVEN = ["--data", "data", "--join", "a:1", "b:2", "--retain", "90m", "--bootstrap", "false"];

Deno.test("service prints a unit with the serve options, absolute paths and quoted words", async () => {
  const { code, unit } = await print([...GIVEN, "--engine", "wa-sqlite"], { WALRAFT_WEIGHT: "7" });
  strictEqual(code, 0);
  const [, command] = /^ExecStart=(.*)$/m.exec(unit) ?? [];
  strictEqual(
    command,
    `${Deno.execPath()} run "/opt/wal raft/main.ts" serve --data=${Deno.cwd()}/data --join=a:1,b:2 --weight=7 ` +
      "--retain=90m --engine=wa-sqlite",
  );
});

Deno.test("service rejects invalid serve options and inline secrets", async () => {
  match((await print([])).error, /Missing option --data/);
  const { code, unit, error } = await print(["--data", "d", "--token", "geheim"]);
  deepStrictEqual([code, unit], [2, ""]);
  match(error, /use --token-file/);
  match((await print(["--data", "a\nb"])).error, /line break/);
});

Deno.test("service --container preserves special characters and uses mounted file paths", async () => {
  const text = 'a"$HOME\\`x`:1';
  const given = ["--token-file", SECRET_FILE, "--advertise-http", text];
  const { code, unit, error } = await print(["--container", ...given]);
  deepStrictEqual([code, error], [0, ""]);
  const [, command = ""] = /^CMD (.*)$/m.exec(unit) ?? [];
  deepStrictEqual(JSON.parse(command), [
    "serve",
    "--data=/data/walraft",
    `--advertise-http=${text}`,
    "--token-file=/run/secrets/walraft/token-file",
  ]);
  match(unit, /^# +docker run .* --volume \S+:\/run\/secrets\/walraft\/token-file:ro walraft$/m);
});

Deno.test("service --kubernetes preserves special characters", async () => {
  const [image, origin] = ['a: "b" # \\ {x}', "https://a$(b)$$.c"];
  const given = ["--token-file", SECRET_FILE, "--cluster-secret-file", SECRET_FILE, "--insecure", "http"];
  const { unit, error } = await print(["--kubernetes", ...given, "--cors-origin", origin, "--image", image]);
  strictEqual(error, "");
  const documents = parseAllDocuments(unit).map((document) => document.toJS());
  const [container] = documents.find(({ kind }) => kind === "StatefulSet").spec.template.spec.containers;
  strictEqual(container.image, image);
  // Kubernetes turns `$$` into `$`.
  const args: readonly string[] = container.args.map((word: string) => word.replaceAll("$$", "$"));
  ok(args.includes(`--cors-origin=${origin}`), args.join(" "));
});

Deno.test("service --kubernetes requires protected ports", async () => {
  const secrets = ["--token-file", SECRET_FILE, "--cluster-secret-file", SECRET_FILE];
  match((await print(["--kubernetes"])).error, /without --token or --token-file/);
  match(
    (await print(["--kubernetes", ...secrets])).error,
    /--tls-cert and --tls-key .* or accept it with --insecure http/,
  );
  match((await print(["--kubernetes", "--container"])).error, /once for each/);
});

const SAFE_PODS = [
  "--kubernetes",
  "--token-file",
  SECRET_FILE,
  "--cluster-secret-file",
  SECRET_FILE,
  "--insecure",
  "http",
];

Deno.test("service passes bucket credentials in every format without printing them", async () => {
  const withBucket = async (words: readonly string[]) => {
    const { unit } = await print([...words, "--archive", "s3://backups/prod"], {
      AWS_SECRET_ACCESS_KEY: "geheim",
    });
    ok(
      unit.includes("--archive=s3://backups/prod") && unit.includes("AWS_ACCESS_KEY_ID=") &&
        !unit.includes("geheim"),
      unit,
    );
    return unit;
  };
  match(await withBucket(["--data", "d"]), /^EnvironmentFile=\/etc\/walraft\/archive\.env$/m);
  match(await withBucket(["--container"]), /^# +docker run .* --env-file archive\.env walraft$/m);
  const manifest = await withBucket(SAFE_PODS);
  match(manifest, /^# +kubectl create secret generic walraft-archive /m);
  const { spec } = parseAllDocuments(manifest).at(-1)!.toJS();
  deepStrictEqual(spec.template.spec.containers[0].envFrom, [{ secretRef: { name: "walraft-archive" } }]);
});

Deno.test("service makes an archive directory absolute and keeps it outside containers", async () => {
  const directory = `${Deno.cwd()}/old`;
  const { unit } = await print(["--data", "d", "--archive", "old"]);
  ok(unit.includes(` --archive=${directory}\n`) && unit.includes(`700 ${Deno.cwd()}/d ${directory}\n`), unit);
  ok(
    (await print(["--container", "--archive", "old"])).unit.includes(` --volume ${directory}:${directory} `),
  );
  match((await print([...SAFE_PODS, "--archive", "old"])).error, /each pod would have its own/);
});

Deno.test("systemd accepts the unit", async (test) => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-test-" });
  const path = `${directory}/walraft.service`;
  await Deno.writeTextFile(path, (await print(GIVEN)).unit);
  const analyze = new Deno.Command("systemd-analyze", { args: ["verify", path] });
  const result = await analyze.output().catch((error) => {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  });
  await Deno.remove(directory, { recursive: true });
  await test.step({
    name: result === undefined ? "skipped: systemd-analyze is not installed" : "systemd-analyze verify",
    ignore: result === undefined,
    fn: () => {
      const { code, stderr } = result!;
      deepStrictEqual([code, new TextDecoder().decode(stderr)], [0, ""]);
    },
  });
});
