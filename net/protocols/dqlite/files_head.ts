import { assert } from "../../../core/base/assert.ts";
import { TupleWriter } from "./tuple/tuple_writer.ts";
import { FRAME_HEAD_BYTES, writeHead } from "./codec/frame.ts";
import { ResponseType } from "./codec/response.ts";

interface FileSize {
  readonly name: string;
  /** Must be a multiple of 8, because the protocol does not pad file contents. */
  readonly bytes: number;
}

/**
 * Encodes the headers of a streamed Dump response. The caller sends `heads[i]` followed by the contents of
 * file `i`, in order. The first header includes the frame header.
 * @throws TupleError `type` if a name contains a NUL
 */
export function encodeFilesHeads(files: readonly FileSize[]): Uint8Array<ArrayBuffer>[] {
  assert(files.length > 0, "A Dump response must have at least one file");
  const heads = files.map(({ name, bytes }, index) => {
    assert(bytes % 8 === 0, () => `${name} has ${bytes} bytes, not whole words`);
    const writer = new TupleWriter();
    if (index === 0) {
      writer.gap(FRAME_HEAD_BYTES);
      writer.u64(files.length);
    }
    writer.text(name);
    writer.u64(bytes);
    return writer.take();
  });
  const [first] = heads;
  assert(first !== undefined, "The first file header must exist");
  const sent = heads.reduce((total, head) => total + head.byteLength, -FRAME_HEAD_BYTES);
  const head = new TupleWriter();
  writeHead(head, files.reduce((total, { bytes }) => total + bytes, sent), ResponseType.files);
  first.set(head.peek());
  return heads;
}
