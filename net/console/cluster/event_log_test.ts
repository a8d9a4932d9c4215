import { deepEqual, equal } from "node:assert/strict";
import type { ClusterOverview } from "./overview.ts";
import { overviewOf, statusFrom } from "../../../tests/support/cluster_overviews.ts";
import { EMPTY_EVENT_LOG, type EventLog, extendEventLog } from "./event_log.ts";

/** Builds a story from overviews taken 400 ms apart. */
function report(overviews: readonly ClusterOverview[]): EventLog {
  return overviews.reduce<EventLog>(
    (eventLog, overview, i) => extendEventLog(eventLog, overviews[i - 1], overview, new Date(i * 400)),
    EMPTY_EVENT_LOG,
  );
}

Deno.test("extendEventLog() reports a leader failure, the election and the old leader's return", () => {
  const old = { leader: 3 };
  const next = { leader: 1, term: 3, tip: 900 };
  const eventLog = report([
    overviewOf(statusFrom(1, old), statusFrom(2, old), statusFrom(3, old)),
    overviewOf(statusFrom(1, old), statusFrom(2, old), "gone"),
    overviewOf(statusFrom(1, { leader: undefined }), statusFrom(2, { leader: undefined }), "gone"),
    overviewOf(statusFrom(1, next), statusFrom(2, next), "gone"),
    overviewOf(statusFrom(1, next), statusFrom(2, next), statusFrom(3, { leader: 1, tip: 90 })),
    overviewOf(statusFrom(1, next), statusFrom(2, next), statusFrom(3, next)),
  ]);
  deepEqual(eventLog.lines.map(({ text }) => text), [
    "This page got no response from node 3, the leader",
    "Node 1 was elected leader in term 3; this page saw no leader for 800 ms",
    "Node 3 is reachable again, 810 entries behind",
    "Node 3 caught up in 400 ms",
  ]);
  equal(eventLog.downSince.size, 0);
});

Deno.test("extendEventLog() reports a leadership transfer, but not the initial state", () => {
  const eventLog = report([
    overviewOf(statusFrom(1, { leader: 1 }), statusFrom(2, { leader: 1 }), "gone"),
    overviewOf(statusFrom(1, { leader: 2, term: 3 }), statusFrom(2, { leader: 2, term: 3 }), "gone"),
  ]);
  deepEqual(eventLog.lines.map(({ text }) => text), ["Node 2 was elected leader in term 3"]);
  deepEqual([...eventLog.downSince], [[3, 0]]);
});

const allSay = (leader: number, term: number) =>
  overviewOf(...[1, 2, 3].map((id) => statusFrom(id, { leader, term })));

Deno.test("extendEventLog() reports no election when only this page got no response from the leader", () => {
  const late = overviewOf(statusFrom(1, { leader: 2 }), "late", statusFrom(3, { leader: 2 }));
  deepEqual(report([allSay(2, 2), late, late, allSay(2, 2)]).lines.map(({ text }) => text), [
    "This page got no response from node 2, the leader",
    "Node 2 is reachable again",
    "No election took place: node 2 is still the leader, but this page got no response for 800 ms",
  ]);
  equal(report([late, allSay(2, 2)]).lines.some(({ text }) => text.includes("elected")), false);
});

Deno.test("extendEventLog() reports a reelection, and ignores a response from an earlier term", () => {
  const eventLog = report([allSay(2, 2), allSay(2, 3), allSay(1, 1), allSay(2, 3)]);
  deepEqual(eventLog.lines.map(({ text }) => text), ["Node 2 was elected leader in term 3"]);
});

Deno.test("extendEventLog() shows node names", () => {
  const overviews = [
    overviewOf(statusFrom(1, { leader: 1 }), statusFrom(2, { leader: 1 }), statusFrom(3, { leader: 1 })),
    overviewOf(statusFrom(1, { leader: 2, term: 3 }), statusFrom(2, { leader: 2, term: 3 }), "gone"),
  ].map((overview) => ({
    ...overview,
    members: overview.members.map((each) => ({
      ...each,
      info: { ...each.info, name: `db-${"abc"[each.info.id - 1]}` },
    })),
  }));
  deepEqual(report(overviews).lines.map(({ text }) => text), [
    "This page got no response from node 3 (db-c)",
    "Node 2 (db-b) was elected leader in term 3",
  ]);
});
