import { ok } from "node:assert/strict";
import { isRotating, rotatingSeeds } from "../support/rotation.ts";
import { defaultServingRounds, runCrashRounds } from "./crash_rounds.ts";

/** Run `crash_rounds.ts` as a program for more rounds or other seeds. */
const ROUNDS = isRotating ? 12 : 100;
const [SEED] = rotatingSeeds("crash rounds", [20_261_121], 1) as [number];

Deno.test("random kill -9 under load loses no acknowledged write and duplicates none (promises 1, 3, 4, 5)", async () => {
  const lines: string[] = [];
  const servingRounds = defaultServingRounds(ROUNDS);
  const report = await runCrashRounds({
    rounds: ROUNDS,
    servingRounds,
    seed: SEED,
    connections: 8,
    print: (line) => lines.push(line),
  });
  const said = `${lines.join("\n")}\n${JSON.stringify(report)}`;
  ok(report.kills >= ROUNDS, said);
  ok(report.writes.done > 10 * ROUNDS && report.reads > ROUNDS && report.replays > ROUNDS, said);
  // Only the soak, with its fixed seed, is certain to reach each of the following cases.
  if (isRotating) return;
  ok(servingRounds === 0 || Object.values(report.servingFaults).every((count) => count > 0), said);
  // The run proves little unless it included unknown outcomes, checkpoints, log compaction and snapshots.
  const { checkpoint_done, log_trimmed, snapshot_begun } = report.covered;
  ok(report.writes.unknown > 0 && checkpoint_done > 0 && log_trimmed > 0 && snapshot_begun > 0, said);
});
