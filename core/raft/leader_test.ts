import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { RaftFixture } from "../../tests/support/raft_fixture.ts";

/** Returns a leader whose followers have acknowledged its whole log, but have not been sent the commit index. */
function committed(): RaftFixture {
  const leader = new RaftFixture();
  leader.lead();
  for (const id of [2, 3]) leader.acknowledge(id, leader.raft.lastIndex);
  leader.forget();
  return leader;
}

Deno.test("announceCommit() skips the follower that received the commit index with a read round", () => {
  const leader = committed();
  const heartbeats = (): number[] => {
    leader.sync();
    return leader.sent("heartbeat").map(({ to }) => to);
  };
  leader.raft.readIndex(1);
  deepStrictEqual(heartbeats(), [2, 3]);
  leader.heartbeatReply(2, 1);
  leader.raft.propose(new Uint8Array(1));
  leader.sync();
  for (const id of [2, 3]) leader.acknowledge(id, leader.raft.lastIndex);
  leader.raft.readIndex(2);
  deepStrictEqual(heartbeats(), [2]);
  leader.raft.announceCommit();
  deepStrictEqual(heartbeats(), [3]);
  strictEqual(leader.raft.hasCommitNotice, false);
  leader.raft.readIndex(3);
  deepStrictEqual(heartbeats(), [2]);
});

Deno.test("heartbeat responses that overtake an acknowledgment cause one empty append per tick", () => {
  const leader = committed();
  leader.raft.propose(new Uint8Array(1));
  leader.sync();
  leader.forget();
  for (let tick = 0; tick < 2; tick++) {
    for (let count = 0; count < 3; count++) leader.heartbeatReply(2);
    deepStrictEqual(leader.sent("append").map(({ to, entries }) => [to, entries.length]), [[2, 0]]);
    leader.tick();
  }
});
