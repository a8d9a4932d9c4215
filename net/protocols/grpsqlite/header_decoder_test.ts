import { deepStrictEqual, throws } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { MessageError } from "../../common/tcp/message_stream.ts";
import { HeaderDecoder } from "./header_decoder.ts";

const decode = (decoder: HeaderDecoder, hex: string) => [...decoder.decode(Uint8Array.fromHex(hex))];
const REQUEST = [[":method", "GET"], [":scheme", "http"], [":path", "/"], [":authority", "www.example.com"]];

Deno.test("HeaderDecoder reads the examples of RFC 7541, C.3 and C.4", () => {
  for (
    const blocks of [
      [
        "828684410f7777772e6578616d706c652e636f6d",
        "828684be58086e6f2d6361636865",
        "828785bf400a637573746f6d2d6b65790c637573746f6d2d76616c7565",
      ],
      [
        "828684418cf1e3c2e5f23a6ba0ab90f4ff",
        "828684be5886a8eb10649cbf",
        "828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf",
      ],
    ]
  ) {
    const decoder = new HeaderDecoder();
    const read = blocks.map((block) => decode(decoder, block));
    deepStrictEqual(read, [
      REQUEST,
      [...REQUEST, ["cache-control", "no-cache"]],
      [
        [":method", "GET"],
        [":scheme", "https"],
        [":path", "/index.html"],
        [":authority", "www.example.com"],
        ["custom-key", "custom-value"],
      ],
    ]);
  }
});

Deno.test("HeaderDecoder evicts entries that do not fit and rejects invalid blocks", () => {
  const decoder = new HeaderDecoder();
  decode(decoder, "400161" + "0162"); // a: b
  deepStrictEqual(decode(decoder, "be"), [["a", "b"]]);
  decode(decoder, "20"); // Set the table size to 0.
  for (
    const block of [
      "be",
      "80",
      "ff",
      "3fffffffff7f",
      "0005",
      "0084ffffffff00",
      "000a61",
      "00811800",
      "0081ff00",
    ]
  ) {
    throws(() => decode(decoder, block), MessageError, block);
  }
  // Entry sizes count bytes, not characters. The first entry takes 36 bytes, which leaves no space for a
  // second.
  const bytes = new HeaderDecoder();
  decode(bytes, "3f25" + "40016103f09f98" + "4001620163");
  throws(() => decode(bytes, "bf"), MessageError);
  const random = new SeededRandom(1);
  for (let i = 0; i < 10_000; i++) {
    try {
      decoder.decode(random.bytes(1 + i % 40));
    } catch (error) {
      if (!(error instanceof MessageError)) throw error;
    }
  }
});
