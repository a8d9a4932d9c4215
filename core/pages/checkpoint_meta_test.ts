import { deepStrictEqual, throws } from "node:assert/strict";
import { crc32 } from "../codec/crc32.ts";
import { decodeCheckpointMeta, encodeCheckpointMeta } from "./checkpoint_meta.ts";

const META = { databaseId: 3, pageSize: 512, pageCount: 4, index: 99, hasSums: true, copiedThrough: 120 };

Deno.test("decodeCheckpointMeta() rejects a record with any byte changed", () => {
  const intact = encodeCheckpointMeta(META);
  deepStrictEqual(decodeCheckpointMeta(intact), META);
  for (let at = 0; at < intact.length - 1; at++) {
    const corrupt = intact.slice();
    corrupt[at] = corrupt[at]! ^ 1;
    throws(() => decodeCheckpointMeta(corrupt), `byte ${at}`);
  }
});

Deno.test("decodeCheckpointMeta() reports a newer version", () => {
  const [line = ""] = new TextDecoder().decode(encodeCheckpointMeta(META)).split("\n");
  const newer = line.replace('"version":2', '"version":3');
  const sum = crc32(new TextEncoder().encode(newer)).toString(16).padStart(8, "0");
  throws(
    () => decodeCheckpointMeta(new TextEncoder().encode(`${newer}\n${sum}\n`)),
    /version 3 is not known/,
  );
});

Deno.test("a version 1 record implies no checksums and no copy in progress", () => {
  const { hasSums: _, copiedThrough: __, ...facts } = META;
  const line = JSON.stringify({ version: 1, ...facts });
  const sum = crc32(new TextEncoder().encode(line)).toString(16).padStart(8, "0");
  const read = decodeCheckpointMeta(new TextEncoder().encode(`${line}\n${sum}\n`));
  deepStrictEqual(read, { ...facts, hasSums: false, copiedThrough: 99 });
  deepStrictEqual(
    decodeCheckpointMeta(encodeCheckpointMeta(facts)),
    read,
    "omitted fields get the same defaults",
  );
});
