import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { LIMITS } from "../../base/limits.ts";
import { encodeCreate, encodeDrop, encodePages } from "../../pages/entry_body.ts";
import { PageStore } from "../../pages/page_store.ts";
import { SnapshotViews } from "./snapshot_views.ts";

const COUNT = LIMITS.databasesListedPerTurn + 3;
const SHAPE = { pageSize: 512, entryBytesMax: 10_000, wallMs: 0 };

/** Creates databases with ids 1 to `COUNT`, and opens the first batch of their views. */
function beginToOpen() {
  const [store, clock] = [new PageStore(), new ManualClock()];
  const commit = (body: Uint8Array): void => {
    const index = store.publishedIndex + 1;
    store.append({ index, body, bodyPosition: index * 10_000 });
    store.publish(index);
  };
  const create = (name: string) => commit(encodeCreate({ ...SHAPE, name, staged: false }));
  const grow = (databaseId: number, pageCount: number) => {
    const frames = [{ pageNumber: pageCount, bytes: new Uint8Array(SHAPE.pageSize) }];
    commit(encodePages(frames, { ...SHAPE, databaseId, pageCount })[0]!);
  };
  for (let id = 1; id <= COUNT; id++) create(`tenant-${id}`);
  grow(COUNT, 1);
  const views = new SnapshotViews(store);
  const viewCount = () => [...store.visible(), ...store.gone].filter((each) => each.viewCount > 0).length;
  return { store, clock, views, opening: views.open(clock), commit, create, grow, viewCount };
}

Deno.test("SnapshotViews shows the state of the first turn even when opening takes several", async () => {
  const { store, clock, views, opening, commit, create, grow, viewCount } = beginToOpen();
  strictEqual(viewCount(), LIMITS.databasesListedPerTurn);
  grow(COUNT, 2);
  grow(COUNT, 3);
  commit(encodeDrop({ databaseId: COUNT - 1, wallMs: 0 }));
  create("later");
  deepStrictEqual(store.takeGone(), []);
  clock.advance(1);
  deepStrictEqual(
    (await opening).slice(LIMITS.databasesListedPerTurn).map((
      { id, pageCount, index },
    ) => [id, pageCount, index]),
    [[COUNT - 2, 0, 0], [COUNT - 1, 0, 0], [COUNT, 1, COUNT + 1]],
  );
  deepStrictEqual([views.get(COUNT)?.index, viewCount()], [COUNT + 1, COUNT]);
  views.close();
  deepStrictEqual([viewCount(), store.beforePublish.size], [0, 0]);
});

Deno.test("SnapshotViews stops opening views once it is closed or the databases are replaced", async () => {
  for (const isReplaced of [false, true]) {
    const { store, clock, views, opening, viewCount } = beginToOpen();
    if (isReplaced) store.expireViews();
    else views.close();
    clock.advance(1);
    await rejects(opening, { code: "view_expired" });
    strictEqual(viewCount(), 0);
  }
});
