import assert from "node:assert/strict";
import type { ObjectRange, ObjectStore } from "../../core/archive/object_store.ts";

const TIME_MS = Date.parse("2026-03-04T05:06:07.890Z");
const MIB = 1024 * 1024;

/** Tests the behavior that the archive requires of every object store. `open` returns an empty store. */
export function objectStoreContract(
  name: string,
  open: () => Promise<{ readonly store: ObjectStore; readonly close: () => Promise<void> }>,
  { ignore = false, keepsEmptyDirectories = false } = {},
): void {
  const test = (what: string, body: (store: ObjectStore) => Promise<void>) =>
    Deno.test({
      name: `${name} ${what}`,
      ignore,
      fn: async () => {
        const { store, close } = await open();
        try {
          await body(store);
        } finally {
          await close();
        }
      },
    });

  test("returns a stored object, whole or by range", async (store) => {
    assert.equal(
      await store.put("shop/0000/a.ltx", [text("hello, "), text("wor"), text("ld")], TIME_MS),
      true,
    );
    const get = async (range?: ObjectRange) => read(await store.get("shop/0000/a.ltx", range));
    assert.equal(await get(), "hello, world");
    assert.equal(await get({ from: 7, length: 3 }), "wor");
    assert.equal(await get({ from: 7, length: 300 }), "world");
    assert.equal(await get({ from: 300, length: 3 }), "");
    assert.equal(await get({ last: 5 }), "world");
    assert.equal(await get({ last: 500 }), "hello, world");
    assert.equal(await store.get("shop/0000/b.ltx"), undefined);
    assert.equal(await store.get("none/0000/b.ltx", { last: 5 }), undefined);
  });

  test("stores an empty object", async (store) => {
    assert.equal(await store.put("a/0000/empty", [], TIME_MS), true);
    assert.equal(await store.put("a/0000/empty", [text("late")], TIME_MS), false);
    assert.equal((await store.get("a/0000/empty"))?.length, 0);
  });

  test("never replaces an object, even with concurrent writers", async (store) => {
    const won = await Promise.all(
      Array.from({ length: 16 }, (_, writer) => store.put("a/0000/1", [text(`writer ${writer}`)], TIME_MS)),
    );
    assert.equal(won.filter((each) => each).length, 1);
    assert.equal(read(await store.get("a/0000/1")), `writer ${won.indexOf(true)}`);
    assert.equal(await store.put("a/0000/1", [text("another")], TIME_MS), false);
    assert.equal(read(await store.get("a/0000/1")), `writer ${won.indexOf(true)}`);
  });

  test("stores a multipart object and never replaces it", async (store) => {
    const chunks = [5 * MIB, 8 * MIB, 100, 4 * MIB, 7].map((size, at) => new Uint8Array(size).fill(at + 1));
    const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    assert.equal(await store.put("a/0009/1", stream(chunks), TIME_MS), true);
    assert.equal(await store.put("a/0009/1", stream([...chunks].reverse()), TIME_MS), false);
    const [found] = await all(store.list("a/"));
    assert.equal(found?.bytes, bytes);
    const object = await store.get("a/0009/1");
    let at = 0;
    for (const chunk of chunks) {
      assert.ok(object?.subarray(at, at + chunk.length).every((byte) => byte === chunk[0]));
      at += chunk.length;
    }
  });

  test("stores nothing if the input stream fails", async (store) => {
    for (const length of [10, 9 * MIB]) {
      const broken = async function* () {
        yield new Uint8Array(length);
        yield new Uint8Array(length);
        await Promise.reject(new Error("the view is gone"));
      };
      await assert.rejects(store.put("a/0009/1", broken(), TIME_MS), { message: "the view is gone" });
      assert.equal(await store.get("a/0009/1"), undefined);
      assert.deepEqual(await names(store.list("")), []);
    }
    assert.equal(await store.put("a/0009/1", [text("whole")], TIME_MS), true);
  });

  test("lists objects in name order from any starting point", async (store) => {
    const put = ["b/0000/2", "a/0001/1", "a/0000/1", "a/0000/2", "a/dropped/7", "a-b/0009/1", "a.b/0000/1"];
    const startMs = Date.now();
    for (const name of put) await store.put(name, [text(name)], startMs);
    const found = await all(store.list(""));
    const listed = found.map((each) => each.name);
    const bySegments = (name: string): string => name.replaceAll("/", "\0");
    const orders = [put.toSorted(), put.toSorted((a, b) => bySegments(a) < bySegments(b) ? -1 : 1)];
    assert.deepEqual(listed, orders.find(([first]) => first === listed[0]));
    for (const { name, bytes, writtenMs } of found) {
      assert.equal(bytes, name.length);
      // Object stores round timestamps to seconds.
      assert.ok(writtenMs > startMs - 2_000 && writtenMs < Date.now() + 2_000, `${writtenMs}`);
    }
    assert.deepEqual(await names(store.list("a/")), ["a/0000/1", "a/0000/2", "a/0001/1", "a/dropped/7"]);
    assert.deepEqual(await names(store.list("a/0000/")), ["a/0000/1", "a/0000/2"]);
    assert.deepEqual(await names(store.list("a/0000/", "a/0000/1")), ["a/0000/2"]);
    assert.deepEqual(await names(store.list("a/", "a/0000/15")), ["a/0000/2", "a/0001/1", "a/dropped/7"]);
    assert.deepEqual(await names(store.list("a/00", "a/0000/2")), ["a/0001/1"]);
    assert.deepEqual(await names(store.list("none/")), []);
  });

  test("lists each directory once", async (store) => {
    for (const name of ["b/0000/1", "b/0001/1", "b/dropped/1", "a-b/0000/1", "top"]) {
      await store.put(name, [text(name)], TIME_MS);
    }
    assert.deepEqual(await all(store.listDirectories("")), ["a-b", "b"]);
    assert.deepEqual(await all(store.listDirectories("b/")), ["0000", "0001", "dropped"]);
    assert.deepEqual(await all(store.listDirectories("none/")), []);
  });

  test("removes objects, and a directory along with its last object", async (store) => {
    for (const name of ["a/0000/1", "a/0000/2", "b/0000/1"]) await store.put(name, [text(name)], TIME_MS);
    await store.remove(["a/0000/1", "none", "none/0000/1", "a/0000/2"]);
    await store.remove([]);
    assert.equal(await store.get("a/0000/1"), undefined);
    assert.deepEqual(await names(store.list("")), ["b/0000/1"]);
    if (!keepsEmptyDirectories) assert.deepEqual(await all(store.listDirectories("")), ["b"]);
    assert.equal(await store.put("a/0000/1", [text("again")], TIME_MS), true);
  });
}

export async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  return await Array.fromAsync(items);
}

async function names(list: ReturnType<ObjectStore["list"]>): Promise<string[]> {
  return (await all(list)).map(({ name }) => name);
}

async function* stream(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (const chunk of chunks) yield await Promise.resolve(chunk);
}

function text(content: string): Uint8Array {
  return new TextEncoder().encode(content);
}

function read(bytes: Uint8Array | undefined): string | undefined {
  return bytes === undefined ? undefined : new TextDecoder().decode(bytes);
}
