import { DATABASE_NAME_PATTERN } from "../base/limits.ts";
import type { PageStore } from "../pages/page_store.ts";
import type { ObjectStore } from "./object_store.ts";

/** The names that have a folder in the archive, and no database in the cluster. */
export async function* goneNames(store: ObjectStore, pages: Pick<PageStore, "find">): AsyncGenerator<string> {
  for await (const name of store.listDirectories("")) {
    // Not lost+found, which only root may read.
    if (DATABASE_NAME_PATTERN.test(name) && pages.find(name) === undefined) yield name;
  }
}
