import assert from "node:assert/strict";
import { SourceMap } from "node:module";
import { bundleModule } from "./bundle_module.ts";

Deno.test("a stored source map covers the author's files and no others", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-map-" });
  try {
    await Deno.mkdir(`${directory}/node_modules/far`, { recursive: true });
    await Deno.writeTextFile(`${directory}/package.json`, "{}");
    await Deno.writeTextFile(
      `${directory}/node_modules/far/index.js`,
      `export const far = (x) => x.far("from far");`,
    );
    await Deno.writeTextFile(
      `${directory}/near.ts`,
      `\n\nexport const near = (x: string) => x.concat("from near");\n`,
    );
    await Deno.writeTextFile(
      `${directory}/orders.ts`,
      `import { procedures } from "walraft/procedures";
      import { far } from "far";
      import { near } from "./near.ts";
      export default procedures({
        buy: (_db, input: { item: string }) => far(near(input.item)),
        sell: (_db, input: string) => input.concat("from orders"),
      });`,
    );
    const { code, map } = await bundleModule(`${directory}/orders.ts`);
    const payload = JSON.parse(map);
    assert.deepEqual(payload.sources, ["near.ts", "orders.ts"]);
    const placeOf = (text: string) => {
      const before = code.slice(0, code.indexOf(text)).split("\n");
      const entry = new SourceMap(payload).findEntry(before.length - 1, before.at(-1)!.length);
      return "originalSource" in entry ? `${entry.originalSource}:${entry.originalLine + 1}` : "";
    };
    assert.equal(placeOf(`"from near"`), "near.ts:3");
    assert.equal(placeOf(`"from orders"`), "orders.ts:6");
    assert.equal(placeOf(`"from far"`), "");
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});
