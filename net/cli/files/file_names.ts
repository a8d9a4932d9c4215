import { isUtf8 } from "node:buffer";
import { bytesOfPath, type Path, textOfPath } from "../../../core/mount/directory/stored_format.ts";
import { visible } from "../../common/visible_text.ts";

/** Returns a path as text. A name that is not UTF-8 is percent-encoded, because Deno and macOS cannot create it. */
export function localName(path: Path): string {
  const encode = (byte: string): string => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`;
  return path.split("/")
    .map((name) => isUtf8(bytesOfPath(name)) ? textOfPath(name) : name.replace(/[\x80-\xff]/g, encode))
    .join("/");
}

export function shownName(path: Path): string {
  return visible(localName(path));
}
