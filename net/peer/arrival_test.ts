import { deepStrictEqual } from "node:assert/strict";
import { append, Recorder, settle } from "../../tests/contracts/transport_contract.ts";
import { cuttingRelay, randomText } from "../../tests/support/random_arrival.ts";
import { rotatingSeeds } from "../../tests/support/rotation.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { TcpHarness } from "../../tests/support/transport_harness.ts";

for (const secrets of [[], ["a secret that both nodes know"]]) {
  const name = secrets.length === 0 ? "plain" : "encrypted";
  Deno.test(`${name} messages and calls between nodes do not depend on how their bytes arrive`, async () => {
    for (const seed of rotatingSeeds("peer arrival", [1, 2], 2)) {
      const random = new SeededRandom(seed);
      const harness = new TcpHarness({ secrets });
      const [one, two] = [new Recorder(), new Recorder()];
      const sender = await harness.start(1, one);
      await harness.start(2, two);
      using relay = cuttingRelay(random.fork(), harness.portOf(2));
      harness.setPort(2, relay.port);
      harness.connect(1, [2]);
      harness.connect(2, [1]);
      await harness.until("the nodes connect", () => one.connected.includes(2));

      const bodies = Array.from({ length: 12 }, () => new TextEncoder().encode(randomText(random)));
      const messages = bodies.map((data, at) => {
        const message = append(1, 2, at, 0);
        return { ...message, entries: [{ ...message.entries[0]!, data }] as const };
      });
      const echoes = bodies.map((body, at) => {
        sender.send(messages[at]!);
        return sender.call(2, "echo", body, 60_000);
      });
      const received = await settle(harness, Promise.all(echoes));
      await harness.until("the messages arrive", () => two.messages.length === messages.length);
      deepStrictEqual(received.map((bytes) => new Uint8Array(bytes)), bodies, `seed ${seed}`);
      deepStrictEqual(two.messages, messages, `seed ${seed}`);
      await harness.close();
    }
  });
}
