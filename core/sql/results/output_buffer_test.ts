import assert from "node:assert/strict";
import { OutputBuffer } from "./output_buffer.ts";

Deno.test("only a few idle buffers stay large, and a buffer in use keeps its contents", () => {
  const response = new Uint8Array(100_000).fill(7);
  const respond = (buffer: OutputBuffer): OutputBuffer => {
    buffer.append(response);
    assert.equal(buffer.take().length, response.length);
    return buffer;
  };
  const inUse = respond(new OutputBuffer());
  inUse.append(response);
  const idle = Array.from({ length: 100 }, () => respond(new OutputBuffer()));
  assert.equal(idle.filter(({ bytes }) => bytes.length >= response.length).length, 8);
  assert.deepEqual(inUse.take(), response);
});
