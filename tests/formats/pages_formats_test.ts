/** Golden files for entry bodies, checkpoint records and page checksums, which must stay readable forever. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { copyPages } from "../../core/pages/checkpoint_file.ts";
import { decodeCheckpointMeta, encodeCheckpointMeta } from "../../core/pages/checkpoint_meta.ts";
import {
  decodeEntryBody,
  encodeActivate,
  encodeBranch,
  encodeCreate,
  encodeDrop,
  encodePages,
  encodeRollback,
  encodeVoid,
} from "../../core/pages/entry_body.ts";
import { PageSumReader } from "../../core/pages/page_sums.ts";
import { SimDisk } from "../support/sim_disk.ts";

const DIRECTORY = new URL("./v1/", import.meta.url);
const WALL_MS = 1_795_219_200_123;
const META = { databaseId: 2, pageSize: 4_096, pageCount: 17, index: 4_711 };
/** Version 2 adds two fields. */
const META_2 = { ...META, hasSums: true, copiedThrough: 4_800 };

const frame = (pageNumber: number) => ({ pageNumber, bytes: new Uint8Array(512).fill(pageNumber) });
const pages = (entryBytesMax: number) =>
  encodePages([frame(1), frame(7), frame(9)], {
    wallMs: WALL_MS,
    databaseId: 2,
    pageSize: 512,
    pageCount: 9,
    entryBytesMax,
  });

const BODIES: Readonly<Record<string, Uint8Array>> = {
  create: encodeCreate({ wallMs: WALL_MS, name: "main", staged: false, pageSize: 4_096 }),
  create_staged: encodeCreate({ wallMs: WALL_MS, name: "main", staged: true, pageSize: 512 }),
  drop: encodeDrop({ wallMs: WALL_MS, databaseId: 2 }),
  activate: encodeActivate({ wallMs: WALL_MS, databaseId: 2 ** 40 }),
  pages: pages(1_000_000)[0]!,
  pages_first_part: pages(1_200)[0]!,
  pages_last_part: pages(1_200)[1]!,
};

/** Parses the golden file, which has one `name hex` line per entry body. */
function golden(): Map<string, Uint8Array> {
  const text = Deno.readTextFileSync(new URL("pages_bodies.hex", DIRECTORY));
  return new Map(
    text.trim().split("\n").map((line) => {
      const [name = "", hex = ""] = line.split(" ");
      return [name, Uint8Array.fromHex(hex)];
    }),
  );
}

/**
 * The checksums of three 512-byte pages, computed independently of walraft. The pages are filled with the
 * byte values 1, 0 and 3, respectively.
 */
const CHECKSUMS = [0x83e5_c6ff, 0xb2aa_7578, 0xe17a_a1f1] as const;

/** Checkpoints pages 1 and 3, each filled with its page number. Page 2 is never written. */
async function copyThreePages(): Promise<SimDisk> {
  const disk = new SimDisk({ seed: 1 });
  disk.makeDirectory("db");
  await copyPages(
    disk,
    { readAt: (position, into) => void into.fill(position) },
    {
      file: "db/main.db",
      pageSize: 512,
      pageCount: 3,
      keepPageCount: 0,
      versionOf: (page) => page === 2 ? undefined : { position: page, checksum: CHECKSUMS[page - 1]! },
      databaseId: 2,
      index: 9,
      record: undefined,
    },
  );
  return disk;
}

if (Deno.env.get("UPDATE_FORMATS") === "1") {
  const lines = Object.entries(BODIES).map(([name, bytes]) => `${name} ${bytes.toHex()}\n`);
  Deno.writeTextFileSync(new URL("pages_bodies.hex", DIRECTORY), lines.join(""));
  Deno.writeFileSync(new URL("../v2/checkpoint.meta", DIRECTORY), encodeCheckpointMeta(META_2));
  Deno.writeFileSync(new URL("pages.sum", DIRECTORY), (await copyThreePages()).contentOf("db/main.sum"));
}

Deno.test("version 1 entry bodies match their golden file", () => {
  const kept = golden();
  deepStrictEqual([...kept.keys()], Object.keys(BODIES));
  for (const [name, bytes] of Object.entries(BODIES)) deepStrictEqual(bytes, kept.get(name), name);
});

Deno.test("entry bodies of version 1 can be read", () => {
  const kept = golden();
  const read = (name: string) => decodeEntryBody(kept.get(name)!);
  deepStrictEqual(read("create"), {
    kind: "create",
    wallMs: WALL_MS,
    name: "main",
    staged: false,
    pageSize: 4_096,
  });
  deepStrictEqual(read("activate"), { kind: "activate", wallMs: WALL_MS, databaseId: 2 ** 40 });
  const body = read("pages");
  strictEqual(body.kind, "pages");
  if (body.kind !== "pages") return;
  deepStrictEqual([[...body.pageNumbers], body.pageCount, body.first, body.last], [[1, 7, 9], 9, true, true]);
  const bytes = kept.get("pages")!;
  deepStrictEqual(bytes.subarray(body.offsets[1]!, body.offsets[1]! + 512), frame(7).bytes);
});

Deno.test("a pages entry with a transaction count matches its golden file, and older ones have none", () => {
  const kept = Uint8Array.fromHex(Deno.readTextFileSync(new URL("pages_counted.hex", DIRECTORY)).trim());
  const options = { wallMs: WALL_MS, databaseId: 2, pageSize: 512, pageCount: 9, entryBytesMax: 1_200 };
  deepStrictEqual(encodePages([frame(1)], { ...options, transactions: 3 }), [kept]);
  const bodies = [kept, golden().get("pages")!].map((bytes) => decodeEntryBody(bytes));
  deepStrictEqual(bodies.map((body) => body.kind === "pages" && body.transactions), [3, 0]);
});

Deno.test("the rollback entry matches its golden file and can be read", () => {
  const kept = Uint8Array.fromHex(Deno.readTextFileSync(new URL("rollback_body.hex", DIRECTORY)).trim());
  const body = { wallMs: WALL_MS, databaseId: 2 ** 40, name: "main", keepAs: "main-undone" };
  deepStrictEqual(encodeRollback(body), kept);
  deepStrictEqual(decodeEntryBody(kept), { kind: "rollback", ...body });
});

Deno.test("version 1 checkpoint records can be read and have no checksum file", () => {
  const kept = Deno.readFileSync(new URL("checkpoint.meta", DIRECTORY));
  deepStrictEqual(decodeCheckpointMeta(kept), { ...META, hasSums: false, copiedThrough: META.index });
});

Deno.test("version 2 checkpoint records match their golden file and can be read", () => {
  const kept = Deno.readFileSync(new URL("../v2/checkpoint.meta", DIRECTORY));
  deepStrictEqual(decodeCheckpointMeta(kept), META_2);
  deepStrictEqual(encodeCheckpointMeta(META_2), kept);
});

Deno.test("version 1 page checksums match their golden file and can be read", async () => {
  const kept = Deno.readFileSync(new URL("pages.sum", DIRECTORY));
  const disk = await copyThreePages();
  deepStrictEqual(disk.contentOf("db/main.sum"), kept);
  const sums = new PageSumReader(disk, "main");
  deepStrictEqual([1, 2, 3, 4].map((pageNumber) => sums.get(pageNumber)), [...CHECKSUMS, undefined]);
});

Deno.test("the branch entry matches its golden file", () => {
  const bytes = Uint8Array.fromHex(Deno.readTextFileSync(new URL("branch_body.hex", DIRECTORY)).trim());
  const body = {
    wallMs: WALL_MS,
    name: "test",
    sourceId: 2 ** 40,
    pageSize: 4_096,
    pageCount: 17,
    key: "main k1",
  };
  deepStrictEqual(encodeBranch(body), bytes);
  deepStrictEqual(decodeEntryBody(bytes), { kind: "branch", ...body });
});

Deno.test("the entry that activates an undone database matches its golden file", () => {
  const kept = Uint8Array.fromHex(
    Deno.readTextFileSync(new URL("../v2/activate_undone_body.hex", DIRECTORY)).trim(),
  );
  const body = { wallMs: WALL_MS, databaseId: 2, isUndone: true } as const;
  deepStrictEqual(encodeActivate(body), kept);
  deepStrictEqual(decodeEntryBody(kept), { kind: "activate", ...body });
});

Deno.test("the entry that voids an unfinished transaction is a version 1 entry without pages", () => {
  const body = encodeVoid({ wallMs: WALL_MS, databaseId: 2, pageSize: 512, pageCount: 9 });
  deepStrictEqual(body.toHex(), Deno.readTextFileSync(new URL("pages_void.hex", DIRECTORY)).trim());
});
