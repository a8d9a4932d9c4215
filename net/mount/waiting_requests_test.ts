import { deepStrictEqual, match, rejects } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

Deno.test("a request waits while the cluster responds, until it is interrupted or its process is awaited", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  // The modules of net/mount load only on Linux.
  const { WaitingRequests } = await import("./waiting_requests.ts");
  const log: string[] = [];
  let nowMs = 0;
  const waiting = new WaitingRequests((message) => log.push(message), () => nowMs);
  const [patient, interrupted, awaited] = [1, 2, 3].map((id) => waiting.wait(id, id));
  const failed = rejects(patient!, { errno: 11 });
  waiting.interrupt(2);
  await rejects(interrupted!, { errno: 4 });
  nowMs = 50_000;
  waiting.noteContact();
  nowMs = 109_999;
  waiting.isAwaited = (thread) => thread === 3;
  await awaited;
  await sleep(0);
  deepStrictEqual(log, []);
  nowMs++;
  await failed;
  match(log.join(), /no contact with the cluster for 60 s/);
});
