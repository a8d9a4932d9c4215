/** Compares the behavior of the present code with the last release's. `tests/README.md` describes the options. */
import { ok } from "node:assert/strict";
import { LAST_RELEASE, readyToStart, releaseStep } from "../cluster/older_program.ts";
import { rotatingSeeds } from "../support/rotation.ts";
import { compareDqlite } from "./compare_dqlite.ts";
import { compareMysql } from "./compare_mysql.ts";
import { compareScripts } from "./compare_scripts.ts";
import { CORPUS } from "./corpus.ts";
import { Corrections } from "./announced.ts";
import { differencesOf, runProgram } from "./program.ts";
import { ReleaseNode, type Versions } from "./release_node.ts";

const SCRIPTS_PER_SEED = 64;
const MYSQL_STATEMENTS_PER_SEED = 250;

const SEED_COUNT = Number(Deno.env.get("RELEASE_SEEDS") ?? 5);
const SEEDS = rotatingSeeds("release behavior", Array.from({ length: SEED_COUNT }, (_, i) => i + 1), 1);
const ONLY = Deno.env.get("RELEASE_STEP");

function requireNone(differences: readonly string[]): void {
  ok(
    differences.length === 0,
    `The behavior changed. Restore it, or list the change in announced.ts.\n${differences.join("\n")}`,
  );
}

/** Returns the comparisons by name. Each resolves to its differences. */
function comparisons(versions: Versions): Map<string, () => Promise<string[]>> {
  const steps = new Map<string, () => Promise<string[]>>();
  for (const [at, program] of CORPUS.entries()) {
    const { name } = program;
    steps.set(`program: ${name}`, async () => {
      const before = await runProgram(program, versions.release, `program${at}`);
      const now = await runProgram(program, versions.present, `program${at}`);
      if (ONLY !== undefined) console.log(Deno.inspect(now, { depth: 8, breakLength: 200 }));
      return differencesOf(before, now, new Corrections().valuesOf(name));
    });
  }
  for (const seed of SEEDS) {
    steps.set(`generated scripts, seed ${seed}`, () => compareScripts(versions, seed, SCRIPTS_PER_SEED));
    steps.set(
      `generated MySQL statements, seed ${seed}`,
      () => compareMysql(versions, seed, MYSQL_STATEMENTS_PER_SEED),
    );
    steps.set(`generated dqlite requests, seed ${seed}`, () => compareDqlite(versions, seed));
  }
  return steps;
}

Deno.test("programs get the same results as with the last release", (test) =>
  releaseStep(test, LAST_RELEASE, async (extracted, step) => {
    await using stack = new AsyncDisposableStack();
    const release = stack.use(await ReleaseNode.start(await readyToStart(extracted)));
    const present = stack.use(await ReleaseNode.start());
    await Promise.all([release.create(), present.create()]);
    const steps = [...comparisons({ release, present })]
      .filter(([name]) => name.includes(ONLY ?? ""));
    ok(steps.length > 0, "RELEASE_STEP matches no step");
    for (const [name, compare] of steps) await step.step(name, async () => requireNone(await compare()));
  }));
