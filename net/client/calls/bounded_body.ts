/** Reads response bodies with limits on their size and idle time. */
import { isWalraftError, WalraftError } from "../walraft_error.ts";
import type { ChunkSink } from "./transport/transport.ts";
import { onAbort } from "./signals.ts";

/** Created on first use, because a procedure can import this module. */
let utf8: InstanceType<typeof TextDecoder> | undefined;

/** Returns a sink that throws `invalid_answer` instead of passing on more than `bytesMax`. */
export function boundedSink(sink: ChunkSink, bytesMax: number, status: number): ChunkSink {
  let bytes = 0;
  return (chunk) => {
    bytes += chunk.length;
    if (bytes <= bytesMax) return sink(chunk);
    throw responseTooLarge(bytesMax, status);
  };
}

export function responseTooLarge(bytesMax: number, status: number): WalraftError {
  return new WalraftError({
    code: "invalid_answer",
    message: `Cannot read the response: it is larger than ${bytesMax} bytes; request fewer rows`,
    retry: "never",
    mayHaveCommitted: false,
    status,
  });
}

/** Decodes a whole body. Node.js has no fast path for decoding it chunk by chunk. */
export function joinedText(chunks: readonly Uint8Array[]): string {
  return (utf8 ??= new TextDecoder()).decode(joinedBytes(chunks));
}

export function joinedBytes(chunks: readonly Uint8Array[]): Uint8Array {
  if (chunks.length === 1) return chunks[0]!;
  const whole = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole;
}

export interface DownloadOptions {
  readonly signal: AbortSignal | undefined;
  /** The maximum wait between two chunks. */
  readonly idleMs: number;
  readonly startTimer: (ms: number, callback: () => void) => () => void;
  /** Returns the reason why the node cut off the response, if it knows one. Never rejects. */
  readonly explain?: (response: Response, signal: AbortSignal) => Promise<WalraftError | undefined>;
}

/**
 * Streams a response body. The first read of the stream sends the request. The request is aborted if the
 * signal fires, the stream is canceled or the idle timeout expires. Every error from the stream is a
 * WalraftError.
 */
export function downloadStream(
  open: (signal: AbortSignal) => Promise<Response>,
  options: DownloadOptions,
): ReadableStream<Uint8Array> {
  const opening = new AbortController();
  let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
  let response: Response | undefined;
  let ended = false;
  let stopListening = (): void => {};
  const end = (reason?: unknown): void => {
    if (ended) return;
    ended = true;
    stopListening();
    opening.abort(reason);
    reader?.cancel(reason).catch(() => {});
  };
  let fail: (error: unknown) => void = () => {};
  const abort = () => fail(downloadError("cancelled", "the request was aborted", options.signal?.reason));
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        fail = (error) => {
          if (ended) return;
          controller.error(error);
          end(error);
        };
        if (options.signal?.aborted) abort();
        else stopListening = onAbort(options.signal, abort);
      },
      async pull(controller) {
        try {
          response ??= await open(opening.signal);
          reader ??= response.body?.getReader() as typeof reader;
          if (ended) return void reader?.cancel().catch(() => {});
          const stop = options.startTimer(
            options.idleMs,
            () => fail(downloadError("timeout", `no data arrived for ${options.idleMs} ms`, undefined)),
          );
          const part = await reader?.read().finally(stop);
          if (ended) return;
          if (part !== undefined && !part.done) return controller.enqueue(part.value);
          controller.close();
          end();
        } catch (error) {
          if (ended || isWalraftError(error)) return fail(error);
          const known = response && await options.explain?.(response, opening.signal);
          fail(known ?? downloadError("network_error", "the connection was lost", error));
        }
      },
      cancel: end,
    },
    { highWaterMark: 0 },
  );
}

function downloadError(
  code: "cancelled" | "timeout" | "network_error",
  reason: string,
  cause: unknown,
): WalraftError {
  return new WalraftError({
    code,
    message: `Cannot finish the download: ${reason}`,
    retry: "safe",
    mayHaveCommitted: false,
    cause,
  });
}
