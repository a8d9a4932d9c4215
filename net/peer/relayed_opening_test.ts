/** Tests a man in the middle that relays the handshake between two nodes and then injects its own frames. */
import { deepEqual } from "node:assert/strict";
import { Recorder, settle } from "../../tests/contracts/transport_contract.ts";
import { TcpHarness } from "../../tests/support/transport_harness.ts";
import { encodeRequest } from "./wire/call_codec.ts";
import { frameBytes } from "./wire/frame.ts";
import { closeSocket, writeAll } from "../common/tcp/byte_stream.ts";

/** A TCP proxy that forwards both directions and can inject bytes toward the listener. */
class Relay {
  readonly port: number;
  readonly #listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  readonly #target: number;
  readonly #sockets: Deno.TcpConn[] = [];
  readonly #towardsTarget: Deno.TcpConn[] = [];

  constructor(target: number) {
    this.#target = target;
    this.port = this.#listener.addr.port;
    void this.#accept();
  }

  async say(bytes: Uint8Array): Promise<void> {
    // The first forged frame may end the other connections.
    await Promise.allSettled(this.#towardsTarget.map((socket) => writeAll(socket, bytes)));
  }

  close(): void {
    this.#listener.close();
    for (const socket of this.#sockets) closeSocket(socket);
  }

  async #accept(): Promise<void> {
    for await (const dialler of this.#listener) {
      const listener = await Deno.connect({ hostname: "127.0.0.1", port: this.#target });
      this.#sockets.push(dialler, listener);
      this.#towardsTarget.push(listener);
      void pass(dialler, listener);
      void pass(listener, dialler);
    }
  }
}

async function pass(from: Deno.TcpConn, to: Deno.TcpConn): Promise<void> {
  await from.readable.pipeTo(to.writable).catch(() => {});
}

Deno.test("TcpTransport with a secret does not serve a call forged by a relay", async () => {
  const harness = new TcpHarness({ secrets: ["a secret of the cluster"] });
  const heard = new Recorder();
  const served: string[] = [];
  heard.serve = (_from, method, body) => {
    served.push(method);
    return Promise.resolve(body);
  };
  await harness.start(1, heard);
  const two = await harness.start(2, new Recorder());
  const relay = new Relay(harness.portOf(1));
  const raftAddress = `127.0.0.1:${relay.port}`;
  harness.tcp(1).become({ clusterId: "blue", nodeId: 1, raftAddress }, heard);
  try {
    two.setPeers([{ id: 1, raftAddress }]);
    const echoed = await settle(harness, two.call(1, "honest", new Uint8Array([7]), 60_000));
    deepEqual([...echoed], [7]);
    // The dialer may close the `urgent` channel itself, when it loses the `raft` channel.
    const lost = () =>
      harness.eventsNamed("peer_accepted_lost").filter(({ facts }) =>
        facts["peer"] === 2 && facts["channel"] !== "urgent"
      );
    const accepted = () => harness.eventsNamed("peer_accepted").filter(({ facts }) => facts["peer"] === 2);
    await harness.until("all three channels are open", () => accepted().length === 3);
    await relay.say(frameBytes(encodeRequest({ id: 9, method: "forged", body: new Uint8Array(0) })));
    await harness.until("the other two are closed", () => lost().length === 2);
    deepEqual(served, ["honest"]);
    const kinds = lost().map(({ facts }) => facts["kind"]);
    deepEqual(kinds, ["violation", "violation"]);
  } finally {
    relay.close();
    await harness.close();
  }
});
