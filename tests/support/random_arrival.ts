/**
 * Delivers a byte stream in seeded pieces. A parser must give the same result wherever the stream is cut, and whether
 * a piece arrives before or after the responses to earlier requests.
 */
import { deepStrictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { writeAll } from "../../net/common/tcp/byte_stream.ts";
import { freePorts } from "./free_ports.ts";
import type { SeededRandom } from "./seeded_random.ts";
import { within } from "./waits.ts";

/** The largest size exceeds every connection's initial buffer, and the size of one read. */
const TEXT_LENGTHS_MAX = [0, 10, 100, 100, 1_000, 9_000, 70_000];
const PIECE_BYTES_MAX = [1, 4, 30, 300, 3_000, 100_000];

const turn = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 0));

/** Returns text in which a piece can end inside a character, and in which no two pieces are equal. */
export function randomText(random: SeededRandom, lengthMax = Infinity): string {
  const length = random.integer(0, Math.min(random.pick(TEXT_LENGTHS_MAX), lengthMax));
  let text = "";
  while (text.length < length) text += random.word().toString(36) + random.pick([" ", "é", "€", "😀"]);
  return text;
}

/** Returns the increasing offsets at which pieces end. Some are next to one of the `boundaries`. */
export function randomCuts(
  random: SeededRandom,
  length: number,
  boundaries: readonly number[] = [],
): number[] {
  const cuts = new Set([length]);
  for (let at = 0; at < length; at += random.integer(1, random.pick(PIECE_BYTES_MAX))) cuts.add(at);
  for (const at of boundaries) if (random.chance(0.3)) cuts.add(at + random.integer(-2, 8));
  return [...cuts].filter((at) => at > 0 && at <= length).sort((a, b) => a - b);
}

/** One connection of a protocol. */
export interface Conversation {
  readonly socket: Deno.TcpConn;
  /** The protocol's limit, if `randomText` can exceed it. */
  readonly textLengthMax?: number;
  /** Returns a request that stores the text under the ID. */
  request(id: number, text: string): Uint8Array;
  /** Reads at least one response, requires success, and returns the number of responses. */
  responses(): Promise<number>;
}

/**
 * Sends overlapping requests in pieces, and compares what was stored with what was sent.
 * @param stored returns the stored texts sorted by ID; IDs start at 0
 */
export async function checkArrival(
  random: SeededRandom,
  conversation: Conversation,
  stored: () => Promise<string[]>,
  requestCount = 24,
): Promise<void> {
  const texts = Array.from({ length: requestCount }, () => randomText(random, conversation.textLengthMax));
  const requests = texts.map((text, id) => conversation.request(id, text));
  const bytes = Buffer.concat(requests);
  let [length, sent, responseCount] = [0, 0, 0];
  const ends = requests.map((request) => length += request.length);
  const awaitResponses = async (count: number): Promise<void> => {
    while (responseCount < count) responseCount += await within(conversation.responses(), "a response");
  };
  conversation.socket.setNoDelay(true);
  for (const cut of randomCuts(random, length, ends)) {
    await writeAll(conversation.socket, bytes.subarray(sent, cut));
    sent = cut;
    if (random.chance(0.5)) await awaitResponses(ends.filter((end) => end <= sent).length);
    if (random.chance(0.8)) await turn();
  }
  await awaitResponses(requestCount);
  deepStrictEqual(await stored(), texts, `seed ${random.seed}`);
}

/** Forwards connections to a loopback port, and cuts both directions into pieces. */
export function cuttingRelay(random: SeededRandom, target: number): Disposable & { readonly port: number } {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: freePorts(1) });
  const sockets: Deno.TcpConn[] = [];
  const forward = async (from: Deno.TcpConn, to: Deno.TcpConn, own: SeededRandom): Promise<void> => {
    to.setNoDelay(true);
    for await (const chunk of from.readable) {
      let sent = 0;
      for (const cut of randomCuts(own, chunk.length)) {
        await writeAll(to, chunk.subarray(sent, cut));
        sent = cut;
        await turn();
      }
    }
  };
  const accept = async (): Promise<void> => {
    for await (const near of listener) {
      const far = await Deno.connect({ hostname: "127.0.0.1", port: target });
      sockets.push(near, far);
      // A closed socket ends its direction.
      forward(near, far, random.fork()).catch(() => {});
      forward(far, near, random.fork()).catch(() => {});
    }
  };
  accept().catch(() => {});
  return {
    port: listener.addr.port,
    [Symbol.dispose](): void {
      listener.close();
      for (const socket of sockets) socket[Symbol.dispose]();
    },
  };
}
