/** Transactions with a super-journal, stopped at each of their calls on a real mount. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { existsSync } from "node:fs";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { rotating } from "../support/rotation.ts";
import { APSW_PYTHON, ApswConnection } from "./apsw.ts";
import { NativeConnection, script, sqlite } from "./connections.ts";
import { lacksFuse, MountProcess, walraft } from "./mount_process.ts";
import { resume, storedFiles } from "./stored_files.ts";

const ignore = await lacksFuse() || APSW_PYTHON === undefined;
const STATE = "SELECT group_concat(DISTINCT n) FROM t";

/** Each of three databases has a table with two pages of equal numbers. */
async function open(mount: MountProcess, main: string, journal: string) {
  const writer = new ApswConnection(`file:${main}?vfs=stopping`);
  await writer.run(`ATTACH '${mount.directory}/a.db' AS a; ATTACH '${mount.directory}/b.db' AS b`);
  for (const name of ["main", "a", "b"]) {
    await writer.run(
      `PRAGMA ${name}.journal_mode = ${journal}; DROP TABLE IF EXISTS ${name}.t; ` +
        `CREATE TABLE ${name}.t AS SELECT 0 AS n, zeroblob(3000) FROM json_each('[1, 2]')`,
    );
  }
  return writer;
}

function update(n: number) {
  return `BEGIN; ${["a", "b", "main"].map((name) => `UPDATE ${name}.t SET n = ${n}`).join("; ")}; COMMIT`;
}

/** Returns the one number that a successor at another path has. It lacks the super-journal. */
async function storedState(mount: MountProcess) {
  const directory = await storedFiles(mount, ".db");
  const states = new Set<string>();
  for (const name of ["a.db", "b.db"]) {
    moveSuperJournal(`${directory}/${name}-journal`);
    await using copy = new NativeConnection(`${directory}/${name}`);
    states.add(await copy.run(STATE));
  }
  match([...states].join(), /^\d+$/, "The successor has part of a transaction");
  return Number([...states][0]);
}

/** Makes a journal name a file that is missing. Swapping two letters keeps the name's checksum. */
function moveSuperJournal(path: string) {
  const bytes = existsSync(path) ? Buffer.from(Deno.readFileSync(path)) : undefined;
  const at = bytes?.lastIndexOf(".db-mj") ?? -1;
  if (at < 0) return;
  bytes!.write("bd", at + 1);
  Deno.writeFileSync(path, bytes!);
}

/** Stops a transaction at each call. The cluster gets the state there, and then rejects everything. */
async function checkEachCall(mount: MountProcess, main: string, journal: string) {
  await using writer = await open(mount, main, journal);
  let state = 0;
  const outcomes = new Set<string>();
  for (let call = 1;; call++) {
    await writer.run(`.stop ${call}`);
    if (await writer.run(update(call)) !== "stopped") break;
    await script(mount.directory, "sync .");
    mount.fault = "reject";
    const before = await storedState(mount);
    ok(before === state || before === call);
    const isAcknowledged = await writer.run("").then(() => true, () => false);
    if (isAcknowledged) strictEqual(await storedState(mount), call, `acknowledged after call ${call}`);
    outcomes.add(`${isAcknowledged}`);
    await resume(mount);
    await writer.run("ROLLBACK").catch(() => {});
    state = Number(
      await writer.run("SELECT DISTINCT n FROM a.t UNION SELECT n FROM b.t UNION SELECT n FROM main.t"),
    );
    await script(mount.directory, "sync .");
    strictEqual(await storedState(mount), state, `after call ${call}`);
  }
  deepStrictEqual([...outcomes], ["false", "true"]);
}

Deno.test("mount --files: a transaction over attached databases", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1);
  await using mount = await MountProcess.start(cluster, "attached", {
    isFilesOnly: true,
    isFaulty: true,
    args: ["--exclude=local*"],
  });
  const mains = {
    "outside the directory": [`${cluster.directory}/outside.db`, "delete"],
    "excluded": [`${mount.directory}/local.db`, "persist"],
    "replicated": [`${mount.directory}/main.db`, "truncate"],
  } as const;
  for (const [name, [main, journal]] of rotating("main databases", Object.entries(mains), 1)) {
    await t.step(
      `is whole or absent if its main database is ${name}`,
      () => checkEachCall(mount, main, journal),
    );
  }

  await t.step("fails at a quota, and the mount keeps running", async () => {
    await walraft(cluster, "quota", "attached", "--size=2MiB");
    await using writer = await open(mount, `${cluster.directory}/outside.db`, "delete");
    for (const bytes of [300_000, 3_000_000]) {
      await script(mount.directory, "dd if=/dev/urandom of=filler bs=1700K count=1 conv=fsync");
      await rejects(
        writer.run(update(1).replace("COMMIT", `INSERT INTO b.t VALUES (1, randomblob(${bytes})); COMMIT`)),
        /full|I\/O/,
      );
      await writer.run("ROLLBACK").catch(() => {});
      await script(mount.directory, "rm filler");
      strictEqual(await sqlite(`${mount.directory}/a.db`, STATE), "0");
      await resume(mount);
    }
    await writer.run(update(2));
    strictEqual(await storedState(mount), 2);
  });
});
