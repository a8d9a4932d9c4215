import { DATABASE_NAME_PATTERN } from "../base/limits.ts";
import type { PageStore } from "../pages/page_store.ts";
import type { ObjectStore } from "./object_store.ts";

/** Yields the names that have a directory in the archive but no database in the cluster. */
export async function* goneNames(store: ObjectStore, pages: Pick<PageStore, "find">): AsyncGenerator<string> {
  for await (const name of store.listDirectories("")) {
    // Skip directories such as lost+found, which only root can read.
    if (DATABASE_NAME_PATTERN.test(name) && pages.find(name) === undefined) yield name;
  }
}
