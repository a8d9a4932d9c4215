/**
 * Measures the cost of encoding and decoding append messages, and of encrypting them with a cluster secret. A
 * message holds either sixteen small entries or one entry of 1, 16 or 64 KiB. Each result includes a hash,
 * which shows whether two runs did the same work.
 *
 *     deno run -A bench/wire_bench.ts [smoke]
 */
import { crc32 } from "../core/codec/crc32.ts";
import { LIMITS } from "../core/base/limits.ts";
import type { AppendMessage } from "../core/raft/message.ts";
import {
  encodeFrame,
  FRAME_HEAD_BYTES,
  FRAME_REST_BYTES_MIN,
  frameBytes,
  FrameKind,
} from "../net/peer/wire/frame.ts";
import { feed, FrameReader } from "../net/peer/wire/frame_reader.ts";
import { decodeMessage, encodeMessage } from "../net/peer/wire/message_codec.ts";
import { SEALED_CHUNK_BYTES_MAX, SealedReader, Sealer } from "../net/peer/wire/sealing.ts";

const KIB = 1024;
const FRAME_BYTES_MIN = FRAME_HEAD_BYTES + FRAME_REST_BYTES_MIN;

interface Shape {
  readonly name: string;
  readonly entries: number;
  readonly entryBytes: number;
}

const SHAPES: readonly Shape[] = [
  { name: "1 x 1 KiB", entries: 1, entryBytes: 1 * KIB },
  { name: "1 x 16 KiB", entries: 1, entryBytes: 16 * KIB },
  { name: "1 x 64 KiB", entries: 1, entryBytes: 64 * KIB },
  { name: "16 x 1 KiB", entries: 16, entryBytes: 1 * KIB },
];

export interface WireBenchResult {
  readonly name: string;
  readonly messagesPerSecond: number;
  readonly mebibytesPerSecond: number;
  readonly hash: number;
}

function sample({ entries, entryBytes }: Shape): AppendMessage {
  const data = Uint8Array.from({ length: entryBytes }, (_, index) => index * 31 & 0xff);
  return {
    kind: "append",
    from: 1,
    to: 2,
    term: 9,
    previousIndex: 123_456_789,
    previousTerm: 9,
    previousHash: 0xdead_beef,
    commitIndex: 123_456_700,
    entries: Array.from({ length: entries }, (_, position) => ({
      index: 123_456_790 + position,
      term: 9,
      type: 2,
      hash: 0x1234_5678 + position,
      data,
    })),
  };
}

/** Runs `work` in rounds until `runMs` have passed. */
function measure(name: string, runMs: number, bytes: number, work: () => number): WireBenchResult {
  const ROUND = 50;
  const startedMs = performance.now();
  let elapsedMs = 0;
  let count = 0;
  let hash = 0;
  while (elapsedMs < runMs) {
    for (let index = 0; index < ROUND; index++) hash = work();
    count += ROUND;
    elapsedMs = performance.now() - startedMs;
  }
  const messagesPerSecond = count / elapsedMs * 1_000;
  return { name, messagesPerSecond, mebibytesPerSecond: messagesPerSecond * bytes / KIB / KIB, hash };
}

/** The sizes of a small frame, a page, and the largest encrypted chunk. */
const SEALED_BYTES = [100, 4 * KIB, SEALED_CHUNK_BYTES_MAX];

function runSealing(runMs: number): WireBenchResult[] {
  const key = new Uint8Array(32);
  return SEALED_BYTES.flatMap((byteLength) => {
    const written = frameBytes(encodeFrame(FrameKind.append, new Uint8Array(byteLength - FRAME_BYTES_MIN)));
    const alone = new Sealer(key);
    const sealer = new Sealer(key);
    const reader = new SealedReader(key, LIMITS.peerFrameBytesMax);
    const seal = () => [...alone.seal(written)].length;
    const sealAndOpen = () => {
      let frames = 0;
      for (const chunk of sealer.seal(written)) frames += feed(reader, chunk).length;
      return frames;
    };
    return [
      measure(`seal ${byteLength} B`, runMs, byteLength, seal),
      measure(`  and open`, runMs, byteLength, sealAndOpen),
    ];
  });
}

/** @param runMs the duration of each measurement */
export function runWireBench(runMs: number): WireBenchResult[] {
  const results = runSealing(runMs);
  for (const shape of SHAPES) {
    const message = sample(shape);
    const bytes = frameBytes(encodeMessage(message));
    const encode = () => {
      const { head } = encodeMessage(message);
      return new DataView(head.buffer, head.byteOffset).getUint32(4, true);
    };
    const reader = new FrameReader(LIMITS.peerFrameBytesMax);
    const decode = () => {
      let hash = 0;
      for (const frame of feed(reader, bytes)) {
        const decoded = decodeMessage(frame);
        hash = decoded.kind === "append" ? crc32(new Uint8Array([decoded.entries.length])) : 0;
      }
      return hash;
    };
    results.push(measure(`encode ${shape.name}`, runMs, bytes.byteLength, encode));
    results.push(measure(`decode ${shape.name}`, runMs, bytes.byteLength, decode));
  }
  return results;
}

if (import.meta.main) {
  const isSmoke = Deno.args.includes("smoke");
  for (const { name, messagesPerSecond, mebibytesPerSecond, hash } of runWireBench(isSmoke ? 5 : 1_000)) {
    const rate = Math.round(messagesPerSecond).toLocaleString("en").padStart(10);
    console.log(
      `wire ${name.padEnd(18)} ${rate} messages/s ${mebibytesPerSecond.toFixed(0).padStart(6)} MiB/s  ${
        hash.toString(16)
      }`,
    );
  }
}
