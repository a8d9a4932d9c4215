import { deepEqual, equal } from "node:assert/strict";
import { assertDefined } from "../../core/base/assert.ts";
import { CALL_BODY_BYTES_MAX, type CallOutcome, decodeResponse, encodeRequest } from "./wire/call_codec.ts";
import { frameBytes } from "./wire/frame.ts";
import { readFrames } from "./wire/frame_reader.ts";
import { CallServer } from "./call_server.ts";

const FRAME_MAX = 30_000_000;

function newServer(serve: (method: string, body: Uint8Array) => Promise<Uint8Array>) {
  const responses: CallOutcome[] = [];
  const state = { overflows: 0, accepts: true };
  const server = new CallServer({
    serve,
    send: (frame) => {
      if (state.accepts) {
        responses.push(decodeResponse(assertDefined(readFrames(frameBytes(frame), FRAME_MAX)[0], "frame")));
      }
      return state.accepts;
    },
    onOverflow: () => state.overflows += 1,
    callsMax: 2,
    servedBytesMax: 100,
  });
  const request = (id: number, bytes = 0) => {
    const frame = frameBytes(encodeRequest({ id, method: "write", body: new Uint8Array(bytes) }));
    for (const received of readFrames(frame, FRAME_MAX)) server.onFrame(received);
  };
  const codes = () =>
    responses.map((response) => [response.id, response.kind === "failure" ? response.error.code : "ok"]);
  return { request, responses, codes, state };
}

const turn = () => new Promise<void>((resolve) => setTimeout(resolve, 0));

Deno.test("CallServer rejects calls over its limits and accepts them again when others finish", async () => {
  const ends: (() => void)[] = [];
  const { request, codes } = newServer(() =>
    new Promise((resolve) => ends.push(() => resolve(new Uint8Array(0))))
  );
  request(1);
  request(2);
  request(3);
  deepEqual(codes(), [[3, "queue_full"]]);
  for (const end of ends.splice(0)) end();
  await turn();
  request(4, 200);
  request(5, 1);
  deepEqual(codes(), [[3, "queue_full"], [1, "ok"], [2, "ok"], [5, "queue_full"]]);
  for (const end of ends.splice(0)) end();
  await turn();
  deepEqual(codes().at(-1), [4, "ok"]);
});

Deno.test("CallServer returns commit_unknown when the response is too large", async () => {
  const { request, codes } = newServer(() => Promise.resolve(new Uint8Array(CALL_BODY_BYTES_MAX + 1)));
  request(1);
  await turn();
  deepEqual(codes(), [[1, "commit_unknown"]]);
});

Deno.test("CallServer reports an overflow when a response cannot be queued", async () => {
  const { request, state } = newServer((_, body) => Promise.resolve(body));
  state.accepts = false;
  request(1);
  await turn();
  equal(state.overflows, 1);
});

Deno.test("CallServer responds when the handler throws synchronously", async () => {
  const { request, codes } = newServer(() => {
    throw new RangeError("broken");
  });
  request(1);
  await turn();
  deepEqual(codes(), [[1, "internal"]]);
});
