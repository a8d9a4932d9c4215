import { messageOf } from "../../core/base/thrown.ts";
import { TabularError } from "./tabular_types.ts";

/** The part of a `node:zlib` stream that this file uses. */
interface Gunzip extends AsyncIterable<Uint8Array> {
  write(chunk: Uint8Array, done: () => void): void;
  end(): void;
  destroy(error: unknown): void;
}

/** Iterates over a stream, since not all browsers support that natively. */
export async function* each<T>(stream: ReadableStream<T>): AsyncGenerator<T> {
  const reader = stream.getReader();
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      yield value;
    }
  } finally {
    await reader.cancel().catch(() => {});
  }
}

/**
 * Decompresses a gzip file. A file can have several members (RFC 1952, section 2.2), but `DecompressionStream`
 * accepts only one, so it is used only where `node:zlib` is missing.
 */
export async function* gunzip(
  compressed: ReadableStream<Uint8Array<ArrayBuffer>>,
): AsyncGenerator<Uint8Array> {
  const { process } = globalThis as {
    process?: { getBuiltinModule?(name: string): { createGunzip(): Gunzip } };
  };
  const zlib = process?.getBuiltinModule?.("node:zlib").createGunzip();
  try {
    yield* zlib === undefined
      ? each(compressed.pipeThrough(new DecompressionStream("gzip")))
      : through(zlib, compressed);
  } catch (cause) {
    const fix = zlib === undefined ? "decompress it first, or use walraft load" : "check it with gzip --test";
    throw new TabularError(`its gzip data cannot be read (${messageOf(cause)}); ${fix}`, { cause });
  }
}

async function* through(zlib: Gunzip, compressed: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
  const chunks = each(compressed);
  const feed = async (): Promise<void> => {
    for await (const chunk of chunks) await new Promise<void>((done) => zlib.write(chunk, done));
    zlib.end();
  };
  feed().catch((error) => zlib.destroy(error));
  try {
    yield* zlib;
  } finally {
    await chunks.return(undefined);
  }
}
