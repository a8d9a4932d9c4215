/**
 * Frees a stream's connection for a call that may be waiting for it in a limited pool, such as a query inside the
 * stream's loop. All clients of a process can share that pool, so they share this state too.
 */
import type { Runtime } from "./runtime.ts";

/** The stream option that turns this on. It is internal. */
export const READS_AHEAD: unique symbol = Symbol("reads ahead");

export type BodyReader = Pick<ReadableStreamDefaultReader<Uint8Array>, "cancel"> & {
  read(): Promise<ReadableStreamReadResult<Uint8Array>>;
};

/** Most calls that have a connection finish sooner, and then cause no buffering. */
const SLOW_CALL_MS = 50;

/** Each function makes one open stream read ahead. */
const fillers = new Set<() => void>();
let slowCallCount = 0;

/** Makes streams read ahead while a request is slow. Returns the function to call when the request ends. */
export function readAheadIfSlow(runtime: Runtime): (() => void) | undefined {
  if (fillers.size === 0 || runtime.isolatesRequests) return undefined;
  let stop = runtime.startTimer(SLOW_CALL_MS, () => {
    slowCallCount++;
    stop = () => void slowCallCount--;
    for (const fill of fillers) fill();
  });
  return () => stop();
}

/** Returns a reader that buffers up to about `bytesMax` while any request is slow. */
export function readingAhead(reader: BodyReader, bytesMax: number): BodyReader {
  const parts: ReturnType<BodyReader["read"]>[] = [];
  /** The bytes that have arrived, and that the caller has not taken. */
  let bytes = 0;
  let isReading = false;
  const readPart = (): void => {
    const part = reader.read();
    parts.push(part);
    isReading = true;
    part.then(({ value }) => value, () => undefined).then((chunk) => {
      isReading = false;
      bytes += chunk?.length ?? 0;
      // An abandoned stream must not stay in the set with its buffer.
      if (chunk === undefined || bytes > bytesMax) fillers.delete(fill);
      else fill();
    });
  };
  const fill = (): void => {
    if (slowCallCount > 0 && !isReading) readPart();
  };
  return {
    async read() {
      if (parts.length === 0) {
        fillers.add(fill);
        readPart();
      }
      const part = await parts.shift()!;
      bytes -= part.value?.length ?? 0;
      return part;
    },
    cancel() {
      fillers.delete(fill);
      return reader.cancel();
    },
  };
}
