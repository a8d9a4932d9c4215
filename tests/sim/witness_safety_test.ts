/**
 * Each scene returns a stale outcome if one condition of witness reads is missing. `witness_canaries.ts` proves that,
 * and selects the scenes by name.
 */
import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import type { Message } from "../../core/raft/message.ts";
import { DATABASE, WitnessScene } from "./witness_scene.ts";

function scene(name: string, script: (scene: WitnessScene) => Promise<void>): void {
  Deno.test(`a witness read is linearizable: ${name}`, () => WitnessScene.play(script));
}

for (const [key, outcome] of [["early", "a row"], ["late", "an error"]] as const) {
  scene(`a deposed leader returns ${outcome}`, async (scene) => {
    const reader = await scene.withWitness();
    // The leader's response arrives first.
    reader.link(scene.followers[0]).delayMs = 20;
    reader.life.isPaused = true;
    await scene.depose();
    await scene.finish(scene.put(key));
    await scene.finishAfterHealing(scene.get(reader, key));
  });
}

scene("an earlier read's answer is still in flight", async (scene) => {
  const reader = await scene.withWitness();
  reader.link(scene.followers[0]).isHeld = reader.life.isPaused = true;
  const earlier = scene.get(reader, "early");
  await scene.pass(50);
  await scene.depose();
  await scene.finish(scene.put("early"));
  await scene.finishAfterHealing(Promise.all([earlier, scene.get(reader, "early")]));
});

scene("the witness's address reaches the deposed leader", async (scene) => {
  const reader = await scene.withWitness();
  reader.redirect(scene.followers[0], scene.leader);
  await scene.depose();
  await scene.finish(scene.put("early"));
  await scene.finishAfterHealing(scene.get(reader, "early"));
});

scene("the leader's address reaches its predecessor", async (scene) => {
  const deposed = scene.leader;
  await scene.depose();
  await scene.finish(scene.put("early"));
  const reader = await scene.withWitness(scene.connect(), scene.followers.find((other) => other !== deposed));
  reader.redirect(scene.leader, deposed);
  await scene.finishAfterHealing(scene.get(reader, "early"));
});

scene("the leader's address reaches a lagging follower", async (scene) => {
  const reader = await scene.withWitness();
  const [, lagging] = scene.followers;
  scene.strand([lagging]);
  await scene.finish(scene.put("early"));
  reader.redirect(scene.leader, lagging);
  await scene.finishAfterHealing(scene.get(reader, "early"));
});

scene("a new leader does not know the last commit", async (scene) => {
  const { cluster, leader, followers } = scene;
  const hasEntries = (message: Message) => message.kind === "append" && message.entries.length > 0;
  for (const [from, to] of [followers, followers.toReversed()]) {
    cluster.network.link(leader.memberId, to!.memberId).drop = (message) => !hasEntries(message);
    cluster.network.link(from!.memberId, to!.memberId).drop = hasEntries;
  }
  await scene.finish(scene.put("early"));
  await scene.depose();
  const reader = scene.connect();
  // These reads wait for the first commit, but they make the client look for a witness.
  const waiting = [];
  for (let count = 0; count < 100; count++) {
    waiting.push(scene.ping(reader));
    await scene.pass(50);
  }
  await scene.finishAfterHealing(Promise.all([...waiting, scene.get(reader, "early")]));
});

for (const isJoint of [false, true]) {
  const name = isJoint
    ? "the two nodes are a majority of only the incoming voters"
    : "the cluster has grown to five voters";
  scene(name, async (scene) => {
    const reader = await scene.withWitness();
    const { leader, followers: [witness] } = scene;
    await scene.growTo(5);
    const { raft } = leader.node!.member.group.driver;
    const removals = scene.followers.slice(2).map(({ memberId: id }) => ({ kind: "remove", id } as const));
    await scene.depose(
      [leader, witness],
      () => isJoint && equal(raft.proposeMembership(removals).rejected, undefined),
    );
    equal(raft.membership.votersOutgoing.length, isJoint ? 5 : 0);
    await scene.finish(scene.put("early"));
    await scene.finishAfterHealing(scene.get(reader, "early"));
  });
}

scene("a follower has published more than the leader", async (scene) => {
  const reader = await scene.withWitness();
  const atFollower = scene.connect();
  await scene.finish(scene.ping(atFollower));
  atFollower.redirect(scene.leader, scene.followers[0]);
  const { store } = scene.followers[0].node!.member.group.options;
  const before = store.publishedIndex;
  scene.leader.mood = "stalled";
  const put = scene.put("early");
  await scene.until(() => store.publishedIndex > before);
  await scene.finish(scene.get(atFollower, "early"));
  await scene.finishAfterHealing(Promise.all([put, scene.get(reader, "early")]));
});

scene("the witness returns with an empty disk", async (scene) => {
  const reader = await scene.withWitness();
  const { cluster, followers: [witness] } = scene;
  cluster.wipe(witness);
  void cluster.boot(witness);
  await scene.until(() => witness.isUp && cluster.isWhole);
  await scene.pass(100);
  await scene.depose();
  await scene.finish(scene.put("early"));
  await scene.finishAfterHealing(scene.get(reader, "early"));
});

scene("a deposed leader's result is too large for the client", async (scene) => {
  const reader = await scene.withWitness(scene.connect({ answerBytesMax: 10_000 }));
  reader.link(scene.followers[0]).delayMs = 20;
  reader.life.isPaused = true;
  await scene.depose();
  await scene.finish(scene.put("early"));
  const sql = "SELECT zeroblob(iif(value = 1, 100000, 0)) AS a FROM early";
  const { rows } = await scene.finishAfterHealing(reader.client.database(DATABASE).query(sql));
  deepStrictEqual(rows, [{ a: new Uint8Array(0) }]);
});

for (const isDeposed of [false, true]) {
  scene(
    `a token is revoked and a database is dropped${isDeposed ? " by a new leader" : ""}`,
    async (scene) => {
      const grants = [{ database: DATABASE, right: "read" }] as const;
      const { id, token } = await scene.finish(scene.connect().client.createToken({ grants }));
      const [revoked, other] = [await scene.withWitness(scene.connect({ token })), await scene.withWitness()];
      const { witnessed } = scene.leader.node!.member.group;
      const before = witnessed.count;
      if (isDeposed) await scene.depose();
      const { client } = scene.connect();
      await scene.finish(client.revokeToken(id));
      await scene.finish(client.dropDatabase(DATABASE));
      await scene.finishAfterHealing(Promise.all([
        rejects(scene.ping(revoked), { code: "unauthorized" }),
        rejects(scene.ping(other), { code: "database_not_found" }),
      ]));
      ok(witnessed.count > before);
    },
  );
}
