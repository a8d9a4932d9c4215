import { deepEqual, equal, match } from "node:assert/strict";
import { overviewOf, statusFrom } from "../../../tests/support/cluster_overviews.ts";
import { type ClusterOverview, type Reply, summaryOf, toOverview } from "./overview.ts";

const states = ({ members }: ClusterOverview): string[] => members.map(({ state }) => state);

Deno.test("toOverview() treats a leader that refuses connections as down before its followers notice", () => {
  const follower = { leader: 3 };
  const overview = overviewOf(statusFrom(1, follower), statusFrom(2, follower), "gone");
  deepEqual(states(overview), ["follows", "follows", "unreachable"]);
  equal(overview.leaderId, undefined);
  equal(summaryOf(overview).title, "No response from the leader");
});

Deno.test("summaryOf() reports an election only when the nodes know no leader", () => {
  const titleWith = (leader: number | undefined) =>
    summaryOf(overviewOf(statusFrom(1, { leader }), statusFrom(2, { leader }), "late")).title;
  deepEqual([titleWith(3), titleWith(undefined)], ["No response from the leader", "Electing a new leader"]);
});

Deno.test("toOverview() trusts the leader about nodes that this browser cannot reach", () => {
  const leader = statusFrom(1, { leader: 1, silence: { 3: 5_000 } });
  deepEqual(states(overviewOf(leader, "hidden", "hidden")), ["leads", "follows", "unreachable"]);
  deepEqual(states(overviewOf(leader, "late", statusFrom(3, { leader: undefined }))), [
    "leads",
    "follows",
    "cut_off",
  ]);
});

Deno.test("toOverview() trusts the leader over a follower about which nodes are unreachable", () => {
  const leader = statusFrom(2, { leader: 2, silence: { 3: 5_000 } });
  deepEqual(states(overviewOf(statusFrom(1, { leader: 2 }), leader, "hidden")), [
    "follows",
    "leads",
    "unreachable",
  ]);
});

Deno.test("toOverview() uses the highest term and remembers an unreachable node's log index", () => {
  const overview = overviewOf(
    statusFrom(1, { leader: 1 }),
    statusFrom(2, { leader: 2, term: 3, tip: 5_000 }),
    "gone",
  );
  deepEqual(states(overview), ["catches_up", "leads", "unreachable"]);
  deepEqual(overview.members.map(({ behind }) => behind), [4_900, 0, 0]);
  const young = toOverview(
    new Map<number, Reply>([[1, statusFrom(1, { leader: 1, tip: 0 })], [3, "gone"]]),
    new Map([[3, { state: "unreachable", index: 90 }]]),
  );
  equal(young?.members[2]?.index, 90);
  equal(toOverview(new Map([[1, "gone" as const]]), new Map()), undefined);
});

Deno.test("toOverview() keeps a node unreachable when a new leader has just reset its contact times", () => {
  const replies = new Map<number, Reply>([[1, statusFrom(1, { leader: 1, term: 3 })], [3, "late"]]);
  const stateAfter = (state: "unreachable" | "follows") =>
    toOverview(replies, new Map([[3, { state, index: 90 }]]))?.members[2]?.state;
  deepEqual([stateAfter("unreachable"), stateAfter("follows")], ["unreachable", "follows"]);
});

Deno.test("summaryOf() reports how many more nodes can fail", () => {
  const five = statusFrom(1, { leader: 1, size: 5 });
  const summaries = [
    overviewOf(statusFrom(1, { leader: 1 }), "late", "late"),
    overviewOf(statusFrom(1, { leader: 1 }), "late", "gone"),
    overviewOf(statusFrom(1, { leader: undefined }), "gone", "gone"),
    overviewOf(five, "gone", "late", "late", "late"),
    overviewOf(statusFrom(1, { leader: 1, size: 1 })),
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

Deno.test("summaryOf() counts a standby as a node, but not as a voter", () => {
  const status = statusFrom(1, { leader: 1 });
  const members = status.members.map((each) => each.id === 3 ? { ...each, role: "stand_by" } as const : each);
  const summaryWith = (...others: Reply[]) => summaryOf(overviewOf({ ...status, members }, ...others));
  const all = summaryWith("late", "late");
  const noStandby = summaryWith("late", "gone");
  const noVoter = summaryWith("gone", "gone");
  deepEqual(
    [all.title, noStandby.title, noVoter.title],
    ["All 3 nodes online", "2 of 3 nodes online", "1 of 2 voting nodes online"],
  );
  match(all.meaning, /once 2 voting nodes have them on disk, so no voting node can fail/);
  match(noStandby.meaning, /all voting nodes are online/);
  match(noVoter.meaning, /until node 2 is back/);
});
