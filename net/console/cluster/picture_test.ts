import { deepEqual, equal, match } from "node:assert/strict";
import { pictureOf, said } from "../../../tests/support/cluster_pictures.ts";
import { type ClusterPicture, type Reply, summaryOf, toPicture } from "./picture.ts";

const states = ({ members }: ClusterPicture): string[] => members.map(({ state }) => state);

Deno.test("toPicture() treats a leader that refuses connections as down before its followers notice", () => {
  const follower = { leader: 3 };
  const picture = pictureOf(said(1, follower), said(2, follower), "gone");
  deepEqual(states(picture), ["follows", "follows", "silent"]);
  equal(picture.leaderId, undefined);
  equal(summaryOf(picture).title, "No response from the leader");
});

Deno.test("summaryOf() reports an election only when the nodes know no leader", () => {
  const titleWith = (leader: number | undefined) =>
    summaryOf(pictureOf(said(1, { leader }), said(2, { leader }), "late")).title;
  deepEqual([titleWith(3), titleWith(undefined)], ["No response from the leader", "Electing a new leader"]);
});

Deno.test("toPicture() trusts the leader about nodes that this browser cannot reach", () => {
  const leader = said(1, { leader: 1, silence: { 3: 5_000 } });
  deepEqual(states(pictureOf(leader, "hidden", "hidden")), ["leads", "follows", "silent"]);
  deepEqual(states(pictureOf(leader, "late", said(3, { leader: undefined }))), [
    "leads",
    "follows",
    "cut_off",
  ]);
});

Deno.test("toPicture() trusts the leader over a follower about which nodes are unreachable", () => {
  const leader = said(2, { leader: 2, silence: { 3: 5_000 } });
  deepEqual(states(pictureOf(said(1, { leader: 2 }), leader, "hidden")), ["follows", "leads", "silent"]);
});

Deno.test("toPicture() uses the highest term and remembers an unreachable node's log index", () => {
  const picture = pictureOf(said(1, { leader: 1 }), said(2, { leader: 2, term: 3, tip: 5_000 }), "gone");
  deepEqual(states(picture), ["catches_up", "leads", "silent"]);
  deepEqual(picture.members.map(({ behind }) => behind), [4_900, 0, 0]);
  const young = toPicture(
    new Map<number, Reply>([[1, said(1, { leader: 1, tip: 0 })], [3, "gone"]]),
    new Map([[3, { state: "silent", index: 90 }]]),
  );
  equal(young?.members[2]?.index, 90);
  equal(toPicture(new Map([[1, "gone" as const]]), new Map()), undefined);
});

Deno.test("toPicture() keeps a node unreachable when a new leader has just reset its contact times", () => {
  const replies = new Map<number, Reply>([[1, said(1, { leader: 1, term: 3 })], [3, "late"]]);
  const stateAfter = (state: "silent" | "follows") =>
    toPicture(replies, new Map([[3, { state, index: 90 }]]))?.members[2]?.state;
  deepEqual([stateAfter("silent"), stateAfter("follows")], ["silent", "follows"]);
});

Deno.test("summaryOf() reports how many more nodes can fail", () => {
  const five = said(1, { leader: 1, size: 5 });
  const summaries = [
    pictureOf(said(1, { leader: 1 }), "late", "late"),
    pictureOf(said(1, { leader: 1 }), "late", "gone"),
    pictureOf(said(1, { leader: undefined }), "gone", "gone"),
    pictureOf(five, "gone", "late", "late", "late"),
    pictureOf(said(1, { leader: 1, size: 1 })),
  ].map(summaryOf);
  deepEqual(summaries.map(({ mood, title }) => `${mood}: ${title}`), [
    "good: All 3 nodes online",
    "warn: 2 of 3 nodes online",
    "bad: 1 of 3 nodes online",
    "warn: 4 of 5 nodes online",
    "good: 1 node online",
  ]);
  match(summaries[0]!.meaning, /2 nodes have them on disk, so one node can fail/);
  match(summaries[1]!.meaning, /Until node 3 is back, no node can fail/);
  match(summaries[2]!.meaning, /paused until node 2 or 3 is back/);
  match(summaries[3]!.meaning, /one node can fail/);
});
