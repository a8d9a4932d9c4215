/** Decompresses a response that a proxy has compressed, as `fetch` does. */

export interface BodyReceiver {
  write(chunk: Uint8Array): void;
  end(): void;
}

interface Destination extends BodyReceiver {
  readonly hasFailed: boolean;
  fail(error: unknown): void;
}

interface Decoder extends BodyReceiver {
  on(event: "data" | "end" | "error", listener: (value: never) => void): Decoder;
  destroy(): void;
}

/** The decoder factories of `node:zlib`, which vary by version. */
export type Zlib = {
  readonly [factory: string]: ((options: { finishFlush: number }) => Decoder) | undefined;
};

const FACTORIES: ReadonlyMap<string, string> = new Map([
  ["gzip", "createGunzip"],
  ["x-gzip", "createGunzip"],
  ["deflate", "createInflate"],
  ["br", "createBrotliDecompress"],
  ["zstd", "createZstdDecompress"],
]);
/** Each decoder takes memory. `fetch` has the same limit. */
const CODINGS_MAX = 5;
/** Like `fetch`, these modes accept a body without its trailer. A body that lacks data still fails as JSON. */
const Z_SYNC_FLUSH = 2;
const BROTLI_OR_ZSTD_FLUSH = 1;

/** Returns the receiver for a body with this `content-encoding`. A body with an unknown coding is passed on as it is. */
export function decoding(zlib: Zlib, header: string | null, destination: Destination): BodyReceiver {
  if (header === null) return destination;
  const factories = header.toLowerCase().split(",").map((coding) => FACTORIES.get(coding.trim()) ?? "");
  if (factories.length > CODINGS_MAX || factories.some((name) => zlib[name] === undefined)) {
    return destination;
  }
  return factories.reduce<BodyReceiver>(
    (next, name) => decodingWith(zlib, name, next, destination),
    destination,
  );
}

function decodingWith(
  zlib: Zlib,
  factory: string,
  next: BodyReceiver,
  destination: Destination,
): BodyReceiver {
  let decoder: Decoder | undefined;
  const start = (firstByte: number): Decoder => {
    // Some servers omit the zlib header, whose low bits are always 8.
    const isRaw = factory === "createInflate" && (firstByte & 0x0f) !== 8;
    const finishFlush = /Brotli|Zstd/.test(factory) ? BROTLI_OR_ZSTD_FLUSH : Z_SYNC_FLUSH;
    return zlib[isRaw ? "createInflateRaw" : factory]!({ finishFlush })
      .on("data", (chunk: Uint8Array) => destination.hasFailed ? decoder?.destroy() : next.write(chunk))
      .on("end", () => next.end())
      .on("error", (error: unknown) => destination.fail(error));
  };
  return {
    write(chunk): void {
      if (chunk.length === 0) return;
      decoder ??= start(chunk[0]!);
      decoder.write(chunk);
    },
    end: () => (decoder ?? next).end(),
  };
}
