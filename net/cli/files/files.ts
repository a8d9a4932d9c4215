import type { Command } from "../command.ts";
import { FILES_SET_ASIDE, FILES_UPLOAD } from "../mount/local_changes.ts";
import { FILES_EXTRACT } from "./extract.ts";
import { FILES_LIST } from "./list.ts";

/** The commands of `walraft files`, each of which has a name of two words. */
export const FILES: readonly Command[] = [FILES_LIST, FILES_EXTRACT, FILES_UPLOAD, FILES_SET_ASIDE];
