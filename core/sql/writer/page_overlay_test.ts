import { deepEqual } from "node:assert/strict";
import { PageOverlay } from "./page_overlay.ts";

Deno.test("PageOverlay keeps a copy of a page exactly until the source has its batch", () => {
  const overlay = new PageOverlay();
  const bytes = Uint8Array.of(7);
  const held = () => [1, 2, 3, 4].filter((page) => overlay.get(page)?.[0] === 7);
  for (const page of [1, 2, 3, 4]) overlay.put(page, bytes, page);
  bytes[0] = 8;
  overlay.located(1);
  overlay.cut(3);
  deepEqual(held(), [2, 3]);
  overlay.located(0);
  overlay.put(2, bytes, 1);
  deepEqual([held(), overlay.size], [[3], 1]);
});
