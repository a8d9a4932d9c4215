import { deepStrictEqual, strictEqual } from "node:assert/strict";
import {
  droppedName,
  fileName,
  levelPrefix,
  ownerName,
  parseDroppedName,
  parseFileName,
  parseOwnerName,
} from "./names.ts";

Deno.test("fileName() matches stock Litestream's S3 layout", () => {
  const file = { level: 9, first: 1, last: 26 };
  strictEqual(fileName("shop", file), "shop/0009/0000000000000001-000000000000001a.ltx");
  strictEqual(fileName("shop", file).startsWith(levelPrefix("shop", 9)), true);
  deepStrictEqual(parseFileName(fileName("shop.eu-1", file)), { database: "shop.eu-1", ...file });
  const large = { level: 0, first: 2 ** 45 + 1, last: 2 ** 45 + 1 };
  deepStrictEqual(parseFileName(fileName("_walraft", large)), { database: "_walraft", ...large });
});

Deno.test("parseFileName() rejects all other names", () => {
  for (
    const name of [
      "shop/0009/0000000000000001-000000000000001a.ltx.tmp",
      "shop/0009/0000000000000001-000000000000001A.ltx",
      "shop/0010/0000000000000001-000000000000001a.ltx",
      "shop/0000/0000000000000002-0000000000000001.ltx",
      "shop/0000/0000000000000000-0000000000000001.ltx",
      "shop/0000/0000000000000001-ffffffffffffffff.ltx",
      "a/shop/0000/0000000000000001-0000000000000001.ltx",
      "../0000/0000000000000001-0000000000000001.ltx",
      "shop/dropped/0000000000000001",
      "_walraft/owners/00000001",
    ]
  ) strictEqual(parseFileName(name), undefined, name);
});

Deno.test("drop notes and owner notes have distinct names", () => {
  strictEqual(droppedName("shop", 255), "shop/dropped/00000000000000ff");
  strictEqual(parseDroppedName(droppedName("shop", 255)), 255);
  strictEqual(parseDroppedName("shop/0000/00000000000000ff"), undefined);
  strictEqual(ownerName(12), "_walraft/owners/00000012");
  strictEqual(parseOwnerName(ownerName(12)), 12);
  strictEqual(parseOwnerName("_walraft/0000/00000012"), undefined);
});
