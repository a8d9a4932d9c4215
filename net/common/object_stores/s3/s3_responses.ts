/** The few lines of XML that S3 and its like speak. */
import type { ObjectInfo } from "../../../../core/archive/object_store.ts";

export interface ListPage {
  readonly objects: readonly ObjectInfo[];
  /** Parts of names up to and including a `/`. */
  readonly directories: readonly string[];
  /** Where the next page begins; undefined: this is the last one. */
  readonly token: string | undefined;
}

export function readList(text: string): ListPage {
  if (!text.includes("<ListBucketResult")) throw new Error("the answer is no list of objects");
  // Names may have characters that XML has not; stores that know the option say so.
  const isEncoded = textOf(text, "EncodingType") === "url";
  const nameOf = (name: string) => isEncoded ? decodeURIComponent(name.replaceAll("+", " ")) : name;
  const isTruncated = textOf(text, "IsTruncated") === "true";
  const token = isTruncated ? textOf(text, "NextContinuationToken") : undefined;
  // Stores that only know the first version of lists. A list that seems to end here would hide databases.
  if (isTruncated && token === undefined) throw new Error("the list does not say where it goes on");
  return {
    objects: elements(text, "Contents").map((each) => ({
      name: nameOf(textOf(each, "Key") ?? ""),
      bytes: Number(textOf(each, "Size")),
      writtenMs: Date.parse(textOf(each, "LastModified") ?? ""),
    })),
    directories: elements(text, "CommonPrefixes").map((each) => nameOf(textOf(each, "Prefix") ?? "")),
    token,
  };
}

/** An upload in parts that was begun and has not ended. */
export interface OpenUpload {
  readonly key: string;
  readonly uploadId: string;
  readonly begunMs: number;
}

export function readUploads(text: string): OpenUpload[] {
  return elements(text, "Upload").map((each) => ({
    key: textOf(each, "Key") ?? "",
    uploadId: textOf(each, "UploadId") ?? "",
    begunMs: Date.parse(textOf(each, "Initiated") ?? ""),
  }));
}

/** `AccessDenied (Access Denied.)`; undefined where there is no error in it. */
export function readError(text: string): { readonly code: string; readonly message: string } | undefined {
  const [error] = elements(text, "Error");
  if (error === undefined) return undefined;
  return { code: textOf(error, "Code") ?? "", message: textOf(error, "Message") ?? "" };
}

/** The text of the first element of that name. */
export function textOf(xml: string, name: string): string | undefined {
  const [text] = elements(xml, name);
  return text === undefined ? undefined : unescapeXml(text);
}

export function escapeXml(text: string): string {
  return text.replace(/[<>&"']/g, (character) => `&#${character.charCodeAt(0)};`);
}

const ENTITIES: Readonly<Record<string, string>> = { lt: "<", gt: ">", amp: "&", quot: '"', apos: "'" };

function unescapeXml(text: string): string {
  return text.replace(/&(?:#x([0-9a-f]+)|#(\d+)|(\w+));/gi, (whole, hex, decimal, name) => {
    if (hex !== undefined) return String.fromCodePoint(parseInt(hex, 16));
    return decimal === undefined ? ENTITIES[name] ?? whole : String.fromCodePoint(Number(decimal));
  });
}

/** What stands between the tags of each; none of them lies within another one of its name. */
function elements(xml: string, name: string): string[] {
  const found: string[] = [];
  for (let at = 0;;) {
    const start = xml.indexOf(`<${name}`, at);
    if (start < 0) return found;
    const opened = xml.indexOf(">", start);
    const end = xml.indexOf(`</${name}>`, opened);
    at = start + 1;
    // `<KeyCount>` is no `<Key>`.
    if (!/[\s>]/.test(xml[start + name.length + 1] ?? "") || opened < 0 || end < 0) continue;
    found.push(xml.slice(opened + 1, end));
    at = end;
  }
}
