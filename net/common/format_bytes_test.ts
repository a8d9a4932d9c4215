import { deepEqual } from "node:assert/strict";
import { formatBytes } from "./format_bytes.ts";

Deno.test("formatBytes() switches to the next unit before it would show 1,024", () => {
  deepEqual([0, 0.6, 1023, 1024, 100 * 1024, 2 ** 20 - 1, 1_572_864, 2 ** 41, 2 ** 51].map(formatBytes), [
    "0 B",
    "1 B",
    "1023 B",
    "1.0 KiB",
    "100.0 KiB",
    "1.0 MiB",
    "1.5 MiB",
    "2.0 TiB",
    "2048.0 TiB",
  ]);
});
