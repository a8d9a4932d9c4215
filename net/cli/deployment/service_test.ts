import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { parseAllDocuments } from "yaml";
import { relative } from "node:path";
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

/** The executable and the working directory may have a space in their paths. */
const quoted = (word: string, quote = '"') => word.includes(" ") ? quote + word + quote : word;

const GIVEN = ["--data", "data", "--join", "a:1", "b:2", "--retain", "90m", "--bootstrap", "false"];

Deno.test("service prints a unit with the serve options, absolute paths and quoted words", async () => {
  const { code, unit } = await print([...GIVEN, "--engine", "wa-sqlite"], { WALRAFT_WEIGHT: "7" });
  strictEqual(code, 0);
  const [, command] = /^ExecStart=(.*)$/m.exec(unit) ?? [];
  strictEqual(
    command,
    `${quoted(Deno.execPath())} run "/opt/wal raft/main.ts" serve ${quoted(`--data=${Deno.cwd()}/data`)} ` +
      "--join=a:1,b:2 --weight=7 --retain=90m --engine=wa-sqlite --shutdown-delay=5s",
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
  match(unit, /^# +docker run .* --volume \S+:\/run\/secrets\/walraft\/token-file:ro /m);
});

Deno.test("service --container publishes every port, or uses the host's network if the addresses need it", async () => {
  const http = `--token-file ${SECRET_FILE} --insecure http --http 0.0.0.0:4001`;
  const alone = `${http} --advertise-http a:4001`;
  const node = `${http} --cluster-secret-file ${SECRET_FILE} --raft 0.0.0.0:7001`;
  const known = `${node} --advertise-raft a:7001`;
  const mysql = "--insecure mysql --advertise mysql=a:3306 --listen mysql";
  const host = "--network host";
  const cases = [
    ["", host],
    [alone, "--publish 4001:4001"],
    [`${alone} ${mysql}=127.0.0.1:3306`, host],
    [`${alone} --cluster-secret-file ${SECRET_FILE} --join 127.0.0.1:7002`, host],
    [
      `${known} --join b:7001 ${mysql}=0.0.0.0:3306`,
      "--publish 4001:4001 --publish 7001:7001 --publish 3306:3306",
    ],
    [`${known} --join b:7001 ${mysql}=10.0.0.1:3306`, host],
    [`${known} --join 127.0.0.1:7002`, host],
    [`${known} --join [fd00::2]:7001`, host],
    [`${node} --join a:7001 b:7001`, host],
  ] as const;
  for (const [line, expected] of cases) {
    const { unit, error } = await print(["--container", ...line.split(" ").filter((word) => word !== "")]);
    strictEqual(error, "");
    strictEqual(unit.match(/--(publish|network) \S+/g)?.join(" "), expected, line);
  }
  match((await print(["--container"])).unit, /cannot reach these loopback addresses: http=127\.0\.0\.1:4001/);
  match((await print(["--container", ...known.split(" ")])).unit, /--env WALRAFT_BOOTSTRAP=true/);
});

Deno.test("service mounts the files and publishes the ports that a config file names", async () => {
  const config = await Deno.makeTempFile();
  const files = ["token-file", "cluster-secret-file", "tls-cert", "tls-key"];
  const values = Object.fromEntries(files.map((name) => [name, SECRET_FILE]));
  await Deno.writeTextFile(
    config,
    JSON.stringify({ ...values, http: "0.0.0.0:80", "advertise-http": "a:80" }),
  );
  const [container, manifest] = await Promise.all(["--container", "--kubernetes"].map(async (form) => {
    const context = capturedContext();
    strictEqual(await runCommandLine(["service", form, "--config", config], context), 0, context.output.err);
    return context.output.out;
  })) as [string, string];
  await Deno.remove(config);
  match(container, / --publish 80:80 /);
  for (const name of files) {
    ok(container.includes(`${SECRET_FILE}:/run/secrets/walraft/${name}:ro`), container);
    ok(manifest.includes(`--${name}=/run/secrets/walraft/${name}`), manifest);
  }
  match(manifest, /scheme: HTTPS/);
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

Deno.test("service --kubernetes warns that a rollout needs a healthy cluster", async () => {
  match((await print(SAFE_PODS)).unit, /^# Before you apply a change .* run walraft status --check/m);
});

Deno.test("service --kubernetes uses the image that its header builds", async () => {
  const cases = [
    [[], `walraft:${capturedContext().version}`, "IfNotPresent", "kind load docker-image"],
    [["--image", "mine"], "mine", "IfNotPresent", "kind load docker-image"],
    [["--image", "r.example:5000/w:1"], "r.example:5000/w:1", "IfNotPresent", "docker push"],
    [["--image", "r.example:5000/w"], "r.example:5000/w", "Always", "docker push"],
  ] as const;
  for (const [words, image, policy, delivery] of cases) {
    const { unit } = await print([...SAFE_PODS, ...words]);
    const [container] = parseAllDocuments(unit).at(-1)!.toJS().spec.template.spec.containers;
    deepStrictEqual([container.image, container.imagePullPolicy], [image, policy]);
    ok(unit.includes(`docker build --tag ${image} `) && unit.includes(`${delivery} ${image}`), unit);
  }
});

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
  match(await withBucket(["--data", "d"]), /^EnvironmentFile=-\/etc\/walraft\/archive\.env$/m);
  match(await withBucket(["--container"]), /^# +docker run .* --env-file archive\.env walraft$/m);
  const manifest = await withBucket(SAFE_PODS);
  match(manifest, /^# +kubectl create secret generic walraft-archive /m);
  const { spec } = parseAllDocuments(manifest).at(-1)!.toJS();
  deepStrictEqual(spec.template.spec.containers[0].envFrom, [{ secretRef: { name: "walraft-archive" } }]);
});

Deno.test("service needs no file of keys if the archive uses a role", async () => {
  // This command only prints files, and never requests credentials.
  const archive = ["--archive", "s3://backups/prod"];
  const { unit: container } = await print(["--container", ...archive, "--archive-instance-role"]);
  ok(container.includes('"--archive-instance-role=true"') && !container.includes("archive.env"), container);
  for (const [role, account] of [["--archive-instance-role"], ["--service-account=123", "123"]]) {
    const { unit: manifest } = await print([...SAFE_PODS, ...archive, role!]);
    ok(!manifest.includes("archive.env") && !manifest.includes("--service-account"), manifest);
    const { spec } = parseAllDocuments(manifest).at(-1)!.toJS().spec.template;
    strictEqual(spec.serviceAccountName, account);
    deepStrictEqual(spec.containers[0].envFrom, [{ secretRef: { name: "walraft-archive", optional: true } }]);
  }
  match((await print(["--container", "--service-account", "a"])).error, /without --kubernetes/);
  match((await print([...SAFE_PODS, "--service-account", "A b"])).error, /must be a Kubernetes name/);
});

Deno.test("service makes an archive directory absolute and keeps it outside containers", async () => {
  const directory = `${Deno.cwd()}/old`;
  const { unit } = await print(["--data", "d", "--archive", "old"]);
  ok(unit.includes(` ${quoted(`--archive=${directory}`)} `), unit);
  ok(unit.includes(`700 ${quoted(`${Deno.cwd()}/d`, "'")} ${quoted(directory, "'")}\n`), unit);
  const container = await print(["--container", "--archive", "old"]);
  ok(container.unit.includes(` --volume ${quoted(`${directory}:${directory}`, "'")} `), container.unit);
  match((await print([...SAFE_PODS, "--archive", "old"])).error, /each pod would have its own/);
});

Deno.test("service gives a fleet's store the same paths and credentials as an archive", async () => {
  const directory = `${Deno.cwd()}/shared`;
  const { unit } = await print(["--data", "d", "--fleet", "shared", "--archive", "s3://backups/a"]);
  ok(unit.includes(quoted(`--fleet=${directory}`)) && unit.includes("EnvironmentFile="), unit);
  const container = await print(["--container", "--fleet", "shared"]);
  ok(container.unit.includes(` --volume ${quoted(`${directory}:${directory}`, "'")} `), container.unit);
  match((await print([...SAFE_PODS, "--fleet", "shared"])).error, /fleet's store in Kubernetes/);
  for (const form of [["--data", "d"], ["--container"], SAFE_PODS]) {
    match((await print([...form, "--fleet", "s3://backups/fleet"])).unit, /archive\.env/);
  }
});

Deno.test("systemd accepts the unit", async (test) => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-test-" });
  const path = `${directory}/walraft.service`;
  await Deno.writeTextFile(path, (await print(GIVEN)).unit);
  const analyze = new Deno.Command("systemd-analyze", { args: ["verify", path] });
  const result = await Promise.try(() => analyze.output()).catch((error) => {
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

Deno.test("service relaxes the sandbox only for low ports and for directories in system paths", async () => {
  const exceptions = async (...words: string[]) =>
    (await print(words)).unit.match(/^(AmbientCapabilities|ReadWritePaths)=.*$/gm);
  strictEqual(await exceptions("--data", "/var/lib/a", "--http", "127.0.0.1:0"), null);
  for (const port of ["--http=127.0.0.1:80", "--raft=127.0.0.1:1023", "--listen=mysql=127.0.0.1:306"]) {
    deepStrictEqual(await exceptions("--data", "/a", port), ["AmbientCapabilities=CAP_NET_BIND_SERVICE"]);
  }
  deepStrictEqual(await exceptions("--data", "/usr/local/a b", "--archive", "/usr2/a", "--fleet", "/etc/f"), [
    'ReadWritePaths="/usr/local/a b"',
    "ReadWritePaths=-/etc/f",
  ]);
});

Deno.test("service allows for the shutdown delay in every format's stop timeout", async () => {
  match((await print(GIVEN)).unit, /^TimeoutStopSec=35$/m);
  for (const form of [GIVEN, ["--container"], SAFE_PODS]) {
    const { unit } = await print([...form, "--shutdown-delay", "1m"]);
    match(unit, /(TimeoutStopSec=|--stop-timeout |terminationGracePeriodSeconds: )90\s/);
  }
});

Deno.test("service --kubernetes prefers separate hosts and zones", async () => {
  const { affinity } = parseAllDocuments((await print(SAFE_PODS)).unit).at(-1)!.toJS().spec.template.spec;
  const rules: { podAffinityTerm: { topologyKey: string } }[] =
    affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution;
  deepStrictEqual(rules.map((rule) => rule.podAffinityTerm.topologyKey), [
    "kubernetes.io/hostname",
    "topology.kubernetes.io/zone",
  ]);
});

Deno.test("service sets a memory limit that equals --memory, and none without the option", async () => {
  const forms: readonly (readonly [string[], RegExp])[] = [
    [GIVEN, /^MemoryMax=1073741824$/m],
    [["--container"], /docker run .* --memory 1073741824 /],
    [
      [
        "--kubernetes",
        "--insecure",
        "http",
        "--cluster-secret-file",
        SECRET_FILE,
        "--token-file",
        SECRET_FILE,
      ],
      /limits: \{ memory: 1024Mi \}/,
    ],
  ];
  for (const [words, limit] of forms) {
    const { unit, error } = await print([...words, "--memory", "1GiB"]);
    match(unit, limit, error);
    match(unit, /--memory=1GiB/);
    ok(!/MemoryMax|--memory|limits:/.test((await print(words)).unit));
  }
});

Deno.test("service resolves a config file's relative paths, and requires only the data's mount", async () => {
  const config = await Deno.makeTempFile();
  try {
    const secrets = { "token-file": relative(".", SECRET_FILE), "cluster-secret-file": SECRET_FILE };
    await Deno.writeTextFile(config, JSON.stringify({ data: "a b", archive: "/mnt/$5%", ...secrets }));
    const { unit } = await print(["--config", config]);
    ok(unit.includes(` "--data=${Deno.cwd()}/a b" `) && unit.includes(` --token-file=${SECRET_FILE} `), unit);
    ok(!unit.includes("--cluster-secret-file"), unit);
    ok(unit.includes(`\nRequiresMountsFor="${Deno.cwd()}/a b"\n`), unit);
    ok(unit.includes("\nWantsMountsFor=/mnt/$5%%\n"), unit);
  } finally {
    await Deno.remove(config);
  }
});
