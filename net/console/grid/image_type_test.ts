import { deepEqual } from "node:assert/strict";
import { imageType } from "./image_type.ts";

const toBytes = (text: string) => Uint8Array.from(text, (character) => character.charCodeAt(0));

Deno.test("imageType() recognizes images by their magic bytes", () => {
  const blobs = [
    "\x89PNG\r\n\x1a\n",
    "\xff\xd8\xff\xe0",
    "RIFF\x01\x02\x03\x04WEBPVP8 ",
    "RIFF1234WAVE",
    "a text",
    "",
  ];
  const types = blobs.map((text) => imageType(toBytes(text)));
  deepEqual(types, ["image/png", "image/jpeg", "image/webp", undefined, undefined, undefined]);
});
