import { deepStrictEqual } from "node:assert/strict";
import { fileOf, headerOf, ScriptedArchive } from "../../../tests/support/scripted_archive.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { fileName } from "../names.ts";
import { makeFile } from "./file_chunks.ts";
import { wholeSet } from "./merge_windows.ts";

Deno.test("makeFile() buffers a file of up to 1 MiB, and streams the rest of a larger one", async () => {
  const noise = new SeededRandom(1).bytes(65_536);
  for (const [pageCount, isComplete] of [[15, true], [17, false]] as const) {
    const node = new ScriptedArchive();
    const view = node.filled("shop", pageCount, 65_536).openView();
    node.page = () => noise;
    const header = headerOf("2", { pageSize: 65_536, pageCount });
    const file = await makeFile(node.deps.pool, view, header, isComplete ? wholeSet(99) : "all");
    await node.objects.put(fileName("shop", fileOf("2")), file.chunks, 0);
    deepStrictEqual([file.isComplete, node.objects.pagesIn("2").length], [isComplete, pageCount]);
  }
});
