import { createHash } from "node:crypto";
import { gzipSync } from "node:zlib";
import { posixChecksum } from "./posix_checksum.ts";
import { tarArchive } from "./tar_archive.ts";

export interface NamedFile {
  readonly name: string;
  readonly bytes: Uint8Array;
}

interface ExecutableParts {
  /** The platform that the binary was built for. The stub does not run on any other platform. */
  readonly target: string;
  /** The Deno binary, unchanged. */
  readonly runtime: Uint8Array;
  /** The program as one JavaScript module. */
  readonly program: NamedFile;
  /** The files that the program expects next to itself. */
  readonly assets: readonly NamedFile[];
  /** The content of `stub.sh`. */
  readonly stub: string;
}

/** The stub lists file names unquoted, so they must be safe shell words. */
const FILE_NAME = /^[a-z][a-z0-9_.-]*$/;

/**
 * Builds a self-extracting executable: a shell script, followed at a known offset by a `tar.gz` payload.
 *
 * @param compressionLevel the gzip level, from 1 to 9
 */
export async function selfExtracting(parts: ExecutableParts, compressionLevel: number): Promise<Uint8Array> {
  const data = [parts.program, ...parts.assets];
  for (const { name } of data) {
    if (!FILE_NAME.test(name)) throw new Error(`Cannot pack "${name}": the name must match ${FILE_NAME}`);
  }
  const archive = await tarArchive([
    { name: "deno", bytes: parts.runtime, executable: true },
    ...data.map((file) => ({ ...file, executable: false })),
  ]);
  const payload = gzipSync(archive, { level: compressionLevel });
  // Hash the uncompressed archive, so that builds that differ only in compression level share their unpacked
  // files.
  const hash = createHash("sha256").update(archive).digest("hex").slice(0, 32);
  const stub = filledStub(parts.stub, [
    ["@TARGET@", parts.target],
    ["@HASH@", hash],
    ["@SIZE@", `${Math.ceil(archive.length / 1_000_000)} MB`],
    ["@PROGRAM@", parts.program.name],
    ["@ASSETS@", parts.assets.map((file) => file.name).join(" ")],
    ["@PAYLOAD_CHECKSUM@", `${posixChecksum(payload)} ${payload.length}`],
  ]);
  const executable = new Uint8Array(stub.length + payload.length);
  executable.set(stub, 0);
  executable.set(payload, stub.length);
  return executable;
}

const OFFSET_PLACE = "@PAYLOAD_OFFSET@";

function filledStub(
  template: string,
  values: readonly (readonly [place: string, value: string])[],
): Uint8Array {
  let text = template;
  for (const [place, value] of [...values, [OFFSET_PLACE, OFFSET_PLACE] as const]) {
    if (text.split(place).length !== 2) throw new Error(`Cannot fill stub.sh: ${place} must occur once`);
    text = text.replace(place, value);
  }
  // `tail -c +N` counts from 1. The offset is padded to the placeholder's width so that the payload does not
  // move.
  const offset = String(new TextEncoder().encode(text).length + 1).padEnd(OFFSET_PLACE.length);
  return new TextEncoder().encode(text.replace(OFFSET_PLACE, offset));
}
