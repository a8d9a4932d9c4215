/** A minimal parser for the XML responses of S3-compatible stores. */
import type { ObjectInfo } from "../../../../core/archive/object_store.ts";

export interface ListPage {
  readonly objects: readonly ObjectInfo[];
  /** Common name prefixes, each ending with `/`. */
  readonly directories: readonly string[];
  /** The continuation token, or undefined on the last page. */
  readonly token: string | undefined;
}

export function readList(text: string): ListPage {
  if (!text.includes("<ListBucketResult")) throw new Error("the response is not an object listing");
  // Some stores URL-encode object names, because names may contain characters that XML cannot represent.
  const isEncoded = textOf(text, "EncodingType") === "url";
  const nameOf = (name: string) => isEncoded ? decodeURIComponent(name.replaceAll("+", " ")) : name;
  const isTruncated = textOf(text, "IsTruncated") === "true";
  const token = isTruncated ? textOf(text, "NextContinuationToken") : undefined;
  // A store that supports only ListObjects v1 sends no continuation token. Fail here, because a truncated
  // listing would hide databases.
  if (isTruncated && token === undefined) {
    throw new Error("the listing is truncated but has no continuation token");
  }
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

/** A multipart upload that has been neither completed nor aborted. */
export interface OpenUpload {
  readonly key: string;
  readonly uploadId: string;
  readonly begunMs: number;
}

interface UploadsPage {
  readonly uploads: readonly OpenUpload[];
  /** The query parameters that request the next page, or undefined on the last page. */
  readonly next: Readonly<Record<string, string>> | undefined;
}

/** Returns undefined unless the text is a complete page of a listing of uploads. */
export function readUploads(text: string): UploadsPage | undefined {
  if (!/<\/ListMultipartUploadsResult>|<ListMultipartUploadsResult[^>]*\/>/.test(text)) return undefined;
  const uploads = elements(text, "Upload").map((each) => ({
    key: textOf(each, "Key") ?? "",
    uploadId: textOf(each, "UploadId") ?? "",
    begunMs: Date.parse(textOf(each, "Initiated") ?? ""),
  }));
  if (textOf(text, "IsTruncated") !== "true") return { uploads, next: undefined };
  const key = textOf(text, "NextKeyMarker") || uploads.at(-1)?.key;
  const uploadId = textOf(text, "NextUploadIdMarker") || uploads.at(-1)?.uploadId;
  return key && uploadId ? { uploads, next: { "key-marker": key, "upload-id-marker": uploadId } } : undefined;
}

/** Returns the error in a response body, or undefined if there is none. */
export function readError(text: string): { readonly code: string; readonly message: string } | undefined {
  const [error] = elements(text, "Error");
  if (error === undefined) return undefined;
  return { code: textOf(error, "Code") ?? "", message: textOf(error, "Message") ?? "" };
}

/** Returns the text of the first element with this name. */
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

/** Returns the content of every element with this name. Assumes that such elements are not nested. */
function elements(xml: string, name: string): string[] {
  const found: string[] = [];
  for (let at = 0;;) {
    const start = xml.indexOf(`<${name}`, at);
    if (start < 0) return found;
    const opened = xml.indexOf(">", start);
    const end = xml.indexOf(`</${name}>`, opened);
    at = start + 1;
    // Do not mistake `<KeyCount>` for `<Key>`.
    if (!/[\s>]/.test(xml[start + name.length + 1] ?? "") || opened < 0 || end < 0) continue;
    found.push(xml.slice(opened + 1, end));
    at = end;
  }
}
