import assert from "node:assert/strict";
import { rotating } from "../support/rotation.ts";
import { loadCore } from "./core_copy.ts";
import { Explorer } from "./explorer.ts";
import { reportLines } from "./path_report.ts";
import { PLANTED_BUGS } from "./planted_bugs.ts";
import { type Scope, SCOPES } from "./scope.ts";
import { StateHasher } from "./state_hash.ts";
import { World } from "./world.ts";

/** A scope with this many states is too large for the tests. */
const STATES_MAX = 500_000;

/**
 * The scopes that also verify the canonical serialization. These scopes cause the most changes to node state.
 * Verifying every scope would take twice as long.
 */
const TEXTS_PROVED: ReadonlySet<string> = new Set(["divergence", "heartbeats", "duplicates", "transfer"]);

function scopeNamed(name: string): Scope {
  const scope = SCOPES.find((each) => each.name === name);
  assert.ok(scope, `There is no scope ${name}`);
  return scope;
}

for (const scope of rotating("scopes", SCOPES, Math.ceil(SCOPES.length / 3))) {
  Deno.test(`explore ${scope.name} exhaustively (promise 1, promise 4): ${scope.story}`, async () => {
    const world = new World(await loadCore(), scope);
    const { complete, violation } = new Explorer(world, { depthMax: Infinity, statesMax: STATES_MAX }).run();
    assert.equal(violation, undefined, violation && reportLines(world, violation).join("\n"));
    assert.ok(complete, `Over ${STATES_MAX} states: narrow the scope or raise the limit`);
    assert.equal(world.spent.prove(), undefined);
    if (TEXTS_PROVED.has(scope.name)) assert.equal(world.locals.proveTexts(), undefined);
  });
}

for (const { name, scope, budget, lost, depthMax, edit, finds } of rotating("explorer", PLANTED_BUGS, 3)) {
  Deno.test(`explore finds in ${scope}: ${name}`, async () => {
    const named = scopeNamed(scope);
    const planted = { ...named, budget: { ...named.budget, ...budget }, lost: lost ?? named.lost };
    const world = new World(await loadCore([edit]), planted);
    const bounds = { depthMax: depthMax ?? Infinity, statesMax: STATES_MAX };
    const { violation } = new Explorer(world, bounds).run();
    assert.match(violation?.text ?? world.spent.prove() ?? "nothing", finds);
    // Replay the path to confirm the violation. This shows that state hashing and node renaming lost no
    // information.
    if (violation !== undefined) assert.ok(reportLines(world, violation).includes(violation.text));
  });
}

Deno.test("explore has a planted bug for every scope", () => {
  const shown = new Set(PLANTED_BUGS.map(({ scope }) => scope));
  assert.deepEqual(SCOPES.filter(({ name }) => !shown.has(name)), []);
});

Deno.test("explore covers the same states with and without symmetry reduction", async () => {
  const core = await loadCore();
  const cold = scopeNamed("succession");
  const scope = {
    ...cold,
    lost: [],
    budget: { ...cold.budget, campaigns: 1, proposals: 1, reads: 1, crashes: 1 },
  };
  const bounds = { depthMax: 9, statesMax: STATES_MAX };

  const world = new World(core, scope);
  const hasher = new StateHasher(world, true);
  let stoodFor = 0;
  const onState = (state: Parameters<StateHasher["orbitOf"]>[0]) => void (stoodFor += hasher.orbitOf(state));
  const folded = new Explorer(world, { ...bounds, onState }).run();
  const all = new Explorer(new World(core, scope), { ...bounds, symmetric: false }).run();

  assert.equal(stoodFor, all.states);
  assert.ok(folded.states * 4 < all.states, `${folded.states} for ${all.states}`);
});
