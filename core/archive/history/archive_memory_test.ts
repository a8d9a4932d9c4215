import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { siteOf } from "../../../tests/support/scripted_archive.ts";
import { encodeCheckedJson } from "../../codec/checked_json.ts";
import { ArchiveMemory } from "./archive_memory.ts";
import { decodeLocalRecord, encodeLocalRecord, type LocalRecord } from "./local_record.ts";
import { isSameSite } from "./site.ts";

const ANONYMOUS = siteOf("old", { boot: "", host: "" });
const EPOCH = { first: 1, last: 3, term: 1, hash: 7, hasData: true };
const RECORD: LocalRecord = {
  ...{ clusterId: "id", epochs: [EPOCH], site: siteOf("own"), memberSites: [siteOf("peer")] },
  ...{ url: "url", notedIndex: 2, conflict: { owner: "1", problem: "in use" }, behindSinceMs: 9 },
};

/** The Raft log has the entries 4 to 6 of term 2. */
function memoryOf(stored?: LocalRecord, change = {}): ArchiveMemory {
  const termAt = (index: number) => index < 4 ? undefined : 2;
  const log = {
    baseIndex: () => 4,
    lastIndex: () => 6,
    publishedIndex: () => 6,
    termAt,
    hashAt: () => 8,
    isData: () => true,
  };
  return new ArchiveMemory({ clusterId: "id", url: "url", site: siteOf("own"), log, ...change }, stored);
}

Deno.test("isSameSite() follows a directory through a rename or a reboot, but not into a copy", () => {
  for (
    const [both, one, isSame] of [
      [{}, { path: "/renamed", host: "container" }, true],
      [{}, { boot: "later", device: "other" }, true],
      [{}, { directory: "copy" }, false],
      [{}, { device: "other" }, false],
      [{}, { boot: "later", host: "other" }, false],
      [{}, { boot: "later", machine: "other" }, false],
      [{ machine: undefined }, { boot: "later" }, false],
      [{ host: "" }, { boot: "later" }, false],
      [{}, { boot: "" }, false],
    ] as const
  ) {
    const [a, b] = [siteOf("own", both), siteOf("own", { ...both, ...one })];
    deepStrictEqual([isSameSite(a, b), isSameSite(b, a)], [isSame, isSame], JSON.stringify([both, one]));
  }
});

Deno.test("ArchiveMemory keeps only the stored state that applies to this cluster, site, archive and log", () => {
  const noArchive = { notedIndex: undefined, conflict: undefined, behindSinceMs: undefined };
  const later = { ...EPOCH, first: 6, term: 2 };
  for (
    const [stored, kept] of [
      [{}, {}],
      [{ clusterId: "other" }, { ...noArchive, epochs: [], memberSites: [] }],
      [{ url: "other" }, noArchive],
      [{ site: siteOf("original") }, { memberSites: [] }],
      [{ memberSites: [ANONYMOUS] }, { memberSites: [] }],
      [
        { epochs: [{ ...later, last: 7 }, { ...later, first: 7, last: 8 }] },
        { epochs: [{ ...later, last: 6 }] },
      ],
      [{ epochs: [{ ...EPOCH, last: 4 }] }, { epochs: [] }],
    ]
  ) deepStrictEqual(memoryOf({ ...RECORD, ...stored }).record, { ...RECORD, ...kept });
});

Deno.test("ArchiveMemory asks to be saved only after a significant change", () => {
  const memory = memoryOf();
  const dirties = (change: object | (() => void)) => {
    memory.isDirty = false;
    if (typeof change === "function") change();
    else Object.assign(memory, change);
    return memory.isDirty;
  };
  deepStrictEqual([0, 5].map((notedIndex) => dirties({ notedIndex })), [true, false]);
  deepStrictEqual(["1", "1", "2"].map((owner) => dirties({ conflict: { owner } })), [true, false, true]);
  deepStrictEqual([9_000, 13_999, 4_000].map((behindSinceMs) => dirties({ behindSinceMs })), [
    true,
    false,
    true,
  ]);
  const sites = [siteOf("peer"), siteOf("peer"), siteOf("own"), undefined];
  deepStrictEqual(sites.map((site) => dirties(() => memory.addMemberSite(site))), [
    true,
    false,
    false,
    false,
  ]);
  deepStrictEqual([memory.notedIndex, memory.behindSinceMs], [5, 4_000]);
  strictEqual(dirties(() => memory.history.merge([EPOCH])), true);
});

Deno.test("ArchiveMemory knows the newest 64 member sites, and an anonymous one only if it is identical", () => {
  const memory = memoryOf();
  memory.conflict = { owner: "1", problem: "in use", site: ANONYMOUS };
  strictEqual(memory.conflict.owner, "1");
  memory.addMemberSite(ANONYMOUS);
  strictEqual(memory.conflict, undefined);
  for (const field of ["machine", "device", "directory", "path"]) {
    strictEqual(memory.isMemberSite({ ...ANONYMOUS, [field]: "other" }), false);
  }
  for (let count = 1; count <= 64; count++) {
    strictEqual(memory.isMemberSite(ANONYMOUS), true);
    memory.addMemberSite(siteOf(`peer-${count}`));
  }
  strictEqual(memory.isMemberSite(ANONYMOUS), false);
  strictEqual(memoryOf(undefined, { site: undefined }).isMemberSite(siteOf("own")), false);
});

Deno.test("decodeLocalRecord() ignores a corrupt record and a newer version", () => {
  const records = [
    encodeLocalRecord(RECORD),
    encodeLocalRecord(RECORD).slice(1),
    encodeCheckedJson({ version: 2 }),
  ];
  deepStrictEqual(records.map(decodeLocalRecord), [RECORD, undefined, undefined]);
});
