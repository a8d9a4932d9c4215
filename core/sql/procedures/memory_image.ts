/**
 * Copies the state of a QuickJS instance. Between calls, that state is its static data and its heap. The
 * addresses belong to the build that is pinned in `deno.json`.
 */
import { Buffer } from "node:buffer";
import { LIMITS } from "../../base/limits.ts";

/** The stack grows down from this address, and the heap grows up. */
export const STACK_TOP = 5_333_088;
const STACK_BYTES = 5 * 1024 * 1024;
/** The variable in which `sbrk` stores the end of the heap. */
const HEAP_END_ADDRESS = 86_864;
/** The unit of comparison. Smaller blocks save memory, but take longer to compare. */
const BLOCK_BYTES = 1024;
const DATA_END = roundUp(STACK_TOP - STACK_BYTES);
const HEAP_START = STACK_TOP - STACK_TOP % BLOCK_BYTES;
/** The part of the stack that scripts use, with a margin for C functions that do not check the limit. */
export const USED_STACK_BYTES = LIMITS.procedureStackBytesMax + 32 * 1024;

/** The blocks in which a memory differs from an image. */
export interface MemoryChanges {
  /** The start and end address of each run of changed blocks. */
  readonly runs: readonly number[];
  /** The contents of the runs, followed by unused space. */
  readonly bytes: Uint8Array;
}

/** An immutable copy of a memory. */
export class MemoryImage {
  /** The static data, followed by the heap. */
  readonly #bytes: Uint8Array;

  constructor(memory: WebAssembly.Memory) {
    const from = new Uint8Array(memory.buffer);
    this.#bytes = new Uint8Array(stateBytes(memory));
    this.#bytes.set(from.subarray(0, DATA_END));
    this.#bytes.set(from.subarray(HEAP_START, heapEnd(memory)), DATA_END);
  }

  get byteLength(): number {
    return this.#bytes.length;
  }

  /** @param spare a buffer to reuse if it is large enough */
  changesIn(memory: WebAssembly.Memory, spare: Uint8Array | undefined): MemoryChanges {
    const from = Buffer.from(memory.buffer);
    const image = this.#bytes;
    const runs: number[] = [];
    let length = 0;
    for (let at = 0, end = stateBytes(memory); at < end; at += BLOCK_BYTES) {
      const start = at < DATA_END ? at : at - DATA_END + HEAP_START;
      const stop = start + BLOCK_BYTES;
      if (at < image.length && from.compare(image, at, at + BLOCK_BYTES, start, stop) === 0) continue;
      if (runs.at(-1) === start) runs[runs.length - 1] = stop;
      else runs.push(start, stop);
      length += BLOCK_BYTES;
    }
    // The margin avoids a new buffer after each of the next calls.
    const bytes = spare !== undefined && spare.length >= length ? spare : new Uint8Array(length + length / 8);
    for (let i = 0, at = 0; i < runs.length; i += 2) at += from.copy(bytes, at, runs[i], runs[i + 1]);
    return { runs, bytes };
  }

  /** Replaces the memory's state, and erases the previous state's stack and heap. */
  restore(memory: WebAssembly.Memory, changes?: MemoryChanges): void {
    const into = new Uint8Array(memory.buffer);
    into.fill(0, STACK_TOP - USED_STACK_BYTES, HEAP_START);
    into.fill(0, HEAP_START + this.byteLength - DATA_END, heapEnd(memory));
    into.set(this.#bytes.subarray(0, DATA_END));
    into.set(this.#bytes.subarray(DATA_END), HEAP_START);
    if (changes === undefined) return;
    const { runs, bytes } = changes;
    for (let i = 0, at = 0; i < runs.length; i += 2) {
      into.set(bytes.subarray(at, at += runs[i + 1]! - runs[i]!), runs[i]);
    }
  }
}

/** Returns the size that an image of the memory would have. */
export function stateBytes(memory: WebAssembly.Memory): number {
  return DATA_END + heapEnd(memory) - HEAP_START;
}

function heapEnd({ buffer }: WebAssembly.Memory): number {
  return Math.min(roundUp(new DataView(buffer).getUint32(HEAP_END_ADDRESS, true)), buffer.byteLength);
}

function roundUp(address: number): number {
  return Math.ceil(address / BLOCK_BYTES) * BLOCK_BYTES;
}
