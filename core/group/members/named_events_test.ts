import { deepStrictEqual } from "node:assert/strict";
import { namedEvents } from "./named_events.ts";

Deno.test("namedEvents() appends the node name or certificate name, if there is one", () => {
  const members = [
    { id: 1, nameAddress: "east", certificateName: "a" },
    { id: 2, certificateName: "b" },
    { id: 3 },
  ]
    .map((member) => ({ raftAddress: "r", httpAddress: "h", ...member }));
  const logged: string[] = [];
  const events = namedEvents(
    { event: (_, facts) => void logged.push(JSON.stringify(facts)) },
    1,
    () => members,
  );
  events.event("became_leader", { term: 2 });
  events.event("became_follower", { term: 3, leader: 2 });
  events.event("node_unreachable", { id: 2, raft: "r" });
  events.event("node_unreachable", { id: 3 });
  events.event("slow_statement", { id: 1 });
  deepStrictEqual(logged, [
    '{"term":2,"name":"east"}',
    '{"term":3,"leader":2,"leaderName":"b"}',
    '{"id":2,"raft":"r","name":"b"}',
    '{"id":3}',
    '{"id":1}',
  ]);
});
