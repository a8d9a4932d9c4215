/** Moves databases between two clusters under load, while either leader or the command is killed. */
import { deepStrictEqual, doesNotMatch, ok } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { selfCommand } from "../../net/cli/self_command.ts";
import type { Database } from "../../net/client/mod.ts";
import { isRotating, rotatingSeeds } from "../support/rotation.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { PRESENT_PROGRAM } from "./process_cluster.ts";
import { ProcessFleet } from "./process_fleet.ts";

const ROUNDS = isRotating ? 3 : 18;
const [SEED] = rotatingSeeds("fleet moves", [1], 1) as [number];
const NAMES = ["t-1", "t-2", "t-3", "t-4", "t-5", "t-6"];
const VICTIMS = ["source", "target", "command"] as const;
/** The kill follows the first completed move by up to this long, so the other moves are at any step. */
const DELAY_MS_MAX = 300;
const WRITE_PAUSE_MS = 50;

/** Appends rows until the signal aborts, and checks that each write sees all earlier ones. Returns their number. */
async function write(database: Database, signal: AbortSignal): Promise<number> {
  for (let count = 0;; count++) {
    if (signal.aborted) return count;
    const insert = "INSERT INTO t SELECT ?, count(*), randomblob(200) FROM t RETURNING before";
    deepStrictEqual((await database.execute(insert, [count])).rows, [{ before: count }]);
    await sleep(WRITE_PAUSE_MS);
  }
}

async function moveAndKill(
  fleet: ProcessFleet,
  [from, to]: readonly [string, string],
  victim: typeof VICTIMS[number],
  delayMs: number,
): Promise<void> {
  const cluster = fleet.cluster(victim === "source" ? from : to);
  const leader = await cluster.leader();
  const [program = "", ...own] = selfCommand({}, Deno.execPath(), PRESENT_PROGRAM);
  const words = ["move", "t-*", "--to", to];
  await using command = new Deno.Command(program, {
    args: [...own, ...words, "--concurrency", "2"],
    env: fleet.environmentOf(from),
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const errors = command.stderr.text();
  await command.stdout.values({ preventCancel: true }).next();
  // On a fast machine, all moves can finish within the delay, and killing a process that has exited throws.
  const hasExited = await Promise.race([command.status.then(() => true), sleep(delayMs, false)]);
  if (victim !== "command") {
    await leader.kill();
    leader.start();
  } else if (!hasExited) command.kill("SIGKILL");
  const { success } = await command.status;
  const printed = await errors;
  if (victim === "command") await fleet.ok(to, ...words);
  else ok(success, printed);
  await cluster.ready();
}

Deno.test("moves under load and kill -9 lose no write and repeat none", async () => {
  await using fleet = await ProcessFleet.start({ a: 3, b: 3 }, { extra: ["--election-timeout-ms=1500"] });
  const client = fleet.client("a", { timeoutMs: 120_000, attemptsMax: 1_000 });
  for (const name of NAMES) await client.database(name).execute("CREATE TABLE t (n, before, padding)");
  const [random, end] = [new SeededRandom(SEED), new AbortController()];
  const writers = Promise.all(NAMES.map((name) => write(client.database(name), end.signal)));
  writers.catch(() => end.abort());
  let owner = "a";
  try {
    for (let round = 0; round < ROUNDS && !end.signal.aborted; round++) {
      const route = [owner, owner = owner === "a" ? "b" : "a"] as const;
      await moveAndKill(fleet, route, VICTIMS[round % VICTIMS.length]!, random.integer(0, DELAY_MS_MAX));
    }
  } finally {
    end.abort();
  }
  const counts = await writers;
  for (const [at, name] of NAMES.entries()) {
    const database = fleet.client(owner).pinned().database(name);
    const { rows } = await database.query("SELECT n FROM t ORDER BY rowid");
    ok(counts[at]! > ROUNDS);
    deepStrictEqual(rows, Array.from({ length: counts[at]! }, (_, n) => ({ n })));
    deepStrictEqual((await database.query("PRAGMA integrity_check")).rows, [{ integrity_check: "ok" }]);
  }
  deepStrictEqual(await fleet.client(owner === "a" ? "b" : "a").pinned().databasesMatching("t-*"), []);
  doesNotMatch((await fleet.run(owner, "fleet")).out, /old copy|lacks|decided/);
});
