/** Golden files for the parts of the data directory that preserve state after Raft log compaction. */
import { deepStrictEqual } from "node:assert/strict";
import { LEASE_NOTE } from "../../core/group/lease_note.ts";
import { decodeManifest, encodeManifest, type Manifest } from "../../core/group/storage/snapshot_files.ts";
import { type Catalog, decodeCatalog, encodeCatalog } from "../../core/pages/catalog.ts";

const CATALOG: Catalog = {
  index: 4711,
  databases: [
    { id: 2, name: "main", pageSize: 4096, visibleFrom: 2 },
    { id: 9, name: "upload", pageSize: 512, visibleFrom: undefined },
  ],
};

const MANIFEST: Manifest = {
  metadata: { index: 4711, term: 3, hash: 0xfedc_ba98, membership: Uint8Array.of(1, 2, 255) },
  catalog: CATALOG,
  staged: [
    { databaseId: 2, name: "main", pageSize: 4096, pageCount: 17, index: 4700, hasSums: true },
  ],
  discardLog: true,
};

const golden = (name: string): Uint8Array => Deno.readFileSync(new URL(`v1/${name}`, import.meta.url));

Deno.test("version 1 catalogs match their golden file and can be read", () => {
  deepStrictEqual(
    new TextDecoder().decode(encodeCatalog(CATALOG)),
    new TextDecoder().decode(golden("catalog")),
  );
  deepStrictEqual(decodeCatalog(golden("catalog")), CATALOG);
});

Deno.test("a catalog with rollback renames matches its golden file and can be read", () => {
  const names = [{ name: "main", from: 2 }, { name: "undone", from: 40, isUndone: true }] as const;
  const catalog = {
    index: 4711,
    databases: [{ id: 2, name: "undone", pageSize: 4096, visibleFrom: 40, names }],
  };
  deepStrictEqual(encodeCatalog(catalog), golden("catalog_renamed"));
  deepStrictEqual(decodeCatalog(golden("catalog_renamed")), catalog);
});

Deno.test("version 1 snapshot manifests match their golden file and can be read", () => {
  const kept = golden("snapshot.manifest");
  deepStrictEqual(new TextDecoder().decode(encodeManifest(MANIFEST)), new TextDecoder().decode(kept));
  const { catalog, ...rest } = decodeManifest(kept);
  const { catalog: expected, ...others } = MANIFEST;
  deepStrictEqual(rest, others);
  // Compare as JSON, which omits undefined fields.
  deepStrictEqual(JSON.stringify(catalog), JSON.stringify(expected));
});

Deno.test("the version 1 lease marker matches its golden file", () => {
  deepStrictEqual(LEASE_NOTE, golden("leases"));
});
