import { strictEqual } from "node:assert/strict";
import type { PagesBody } from "./entry_body.ts";
import { SchemaChanges } from "./schema_changes.ts";

Deno.test("a schema change is detected again after it was abandoned or truncated", () => {
  const changes = new SchemaChanges();
  const append = (index: number, cookie: number | undefined, first = true, last = true): number => {
    const bytes = new Uint8Array(100);
    bytes[43] = cookie ?? 0;
    const pageNumbers = Uint32Array.of(cookie === undefined ? 2 : 1);
    changes.append(index, { first, last, pageNumbers, offsets: Float64Array.of(0) } as PagesBody, bytes);
    return changes.index;
  };
  strictEqual(append(1, 7), 1);
  strictEqual(append(2, 7), 1);
  strictEqual(append(3, 8, true, false), 1);
  strictEqual(append(4, undefined), 1);
  strictEqual(append(5, 8, true, false), 1);
  strictEqual(append(6, undefined, false, true), 6);
  changes.dropFrom(5);
  strictEqual(append(5, 8), 5);
});
