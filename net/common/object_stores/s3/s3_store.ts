import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type {
  ObjectChunks,
  ObjectInfo,
  ObjectRange,
  PutOptions,
} from "../../../../core/archive/object_store.ts";
import { archiveFailed, type OpenStore, type StoreDeps } from "../store_deps.ts";
import type { AwsSettings } from "./aws_settings.ts";
import { type EncryptionHeaders, encryptionHeaders } from "./encryption.ts";
import { putToGoogle } from "./google_put.ts";
import { escapeXml, type ListPage, readList, textOf } from "./s3_responses.ts";
import { Rejection, type S3Request, S3Requests, type S3Response } from "./s3_requests.ts";
import { type OwnUpload, UnfinishedUploads } from "./unfinished_uploads.ts";

const NEW_ONLY = { "if-none-match": "*" };
/** The maximum number of objects that S3 deletes in one request. */
const REMOVAL_BATCH_SIZE = 1_000;

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/**
 * After this many parts, the part size increases. S3 limits an upload to 10,000 parts, and the largest
 * database (1 TiB) must fit within that limit.
 */
const SMALL_PARTS = 5_000;
const PART_GROWTH_FACTOR = 26;

/** An object store in an S3-compatible bucket, optionally under a prefix. */
export class S3Store implements OpenStore {
  readonly name: string;
  /** The key prefix. It is either empty or ends with `/`. */
  readonly #root: string;
  readonly #requests: S3Requests;
  readonly #deps: StoreDeps;
  readonly #encryption: EncryptionHeaders;
  readonly #isGoogle: boolean;
  readonly #unfinished: UnfinishedUploads;

  /** @param prefix the key prefix, without leading or trailing `/` */
  constructor(bucket: string, prefix: string, readSettings: () => AwsSettings, deps: StoreDeps) {
    this.name = `s3://${bucket}${prefix === "" ? "" : `/${prefix}`}`;
    this.#root = prefix === "" ? "" : `${prefix}/`;
    this.#requests = new S3Requests(bucket, readSettings, deps);
    this.#deps = deps;
    this.#unfinished = new UnfinishedUploads(this.name, this.#root, this.#requests, deps);
    const settings = readSettings();
    this.#encryption = encryptionHeaders(deps.encryption, settings);
    this.#isGoogle = settings.isGoogle === true;
  }

  async put(
    name: string,
    chunks: ObjectChunks,
    timeMs: Milliseconds,
    options?: PutOptions,
  ): Promise<boolean> {
    try {
      return await this.#put(name, chunks, timeMs, options);
    } catch (error) {
      // If the object exists but was not written with the current key, MinIO reports the key, not the conflict.
      const mayExist = this.#encryption.reads.length > 1 && mayBeWrongKey(error);
      if (mayExist && await this.get(name, { last: 1 }).catch(() => undefined) !== undefined) return false;
      throw error;
    }
  }

  async #put(
    name: string,
    chunks: ObjectChunks,
    timeMs: Milliseconds,
    options?: PutOptions,
  ): Promise<boolean> {
    const [parts, timestamp] = [partsOf(chunks), new Date(timeMs).toISOString()];
    const lost = options?.isRace ? [412, 429] : [412];
    if (this.#isGoogle) {
      const send = (request: Omit<S3Request, "key">) => this.#send("write", name, request);
      const what = `write ${name} to ${this.name}`;
      const { clock } = this.#deps;
      return await this.#unfinished
        .during(name, (upload) => putToGoogle({ what, parts, timestamp, lost, clock, send, upload }))
        .finally(() => parts.return(undefined));
    }
    // Sign every attempt with the start time of the write. After a long suspension, this process has a stale
    // view of the archive and must not write. The store enforces this by rejecting the old signature.
    const signedMs = this.#deps.clock.wallMs();
    const headers = { "x-amz-meta-litestream-timestamp": timestamp, ...this.#encryption.create };
    const { value: first = new Uint8Array() } = await parts.next();
    const second = await parts.next();
    if (!second.done) {
      await this.#unfinished.abortStale();
      return await this.#unfinished.during(
        name,
        (upload) => this.#upload(upload, [first, second.value], parts, { headers, signedMs }),
      );
    }
    const request = { headers: { ...NEW_ONLY, ...headers }, body: first, signedMs, accepts: lost };
    return !lost.includes((await this.#send("write", name, { method: "PUT", ...request })).status);
  }

  async get(name: string, range?: ObjectRange): Promise<Uint8Array | undefined> {
    const headers = range === undefined ? {} : { range: `bytes=${rangeText(range)}` };
    const { status, body } = await this.#read(name, headers);
    if (status === 404) return undefined;
    if (status === 416) return new Uint8Array();
    if (status === 206 || range === undefined) return body;
    // A proxy may ignore the range header and return the whole object, so extract the range here.
    return "last" in range
      ? body.subarray(-range.last)
      : body.subarray(range.from, range.from + range.length);
  }

  async *list(prefix: string, after?: string): AsyncGenerator<ObjectInfo> {
    const start = after === undefined ? {} : { "start-after": this.#root + after };
    for await (const { objects } of this.#pages(prefix, start)) {
      for (const each of objects) yield { ...each, name: each.name.slice(this.#root.length) };
    }
  }

  async *listDirectories(prefix: string): AsyncGenerator<string> {
    const start = this.#root.length + prefix.length;
    for await (const { directories } of this.#pages(prefix, { delimiter: "/" })) {
      for (const each of directories) yield each.slice(start, -1);
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    for (let at = 0; at < names.length; at += REMOVAL_BATCH_SIZE) {
      const some = names.slice(at, at + REMOVAL_BATCH_SIZE);
      const objects = some.map((name) => `<Object><Key>${escapeXml(this.#root + name)}</Key></Object>`);
      const body = encoder.encode(`<Delete><Quiet>true</Quiet>${objects.join("")}</Delete>`);
      await this.#requests.send(`remove objects from ${this.name}`, {
        method: "POST",
        query: { delete: "" },
        body,
        confirmedBy: ["DeleteResult"],
      });
    }
  }

  async removeUnfinished(): Promise<void> {
    // Google Cloud Storage cannot list resumable uploads, and discards them after a week.
    if (!this.#isGoogle) await this.#unfinished.abortOthers();
  }

  abortWrites(): Promise<void> {
    return this.#unfinished.abortOwn();
  }

  /** Reads an object with each encryption key in turn. If none works, throws the error for the current key. */
  async #read(name: string, headers: Readonly<Record<string, string>>): Promise<S3Response> {
    let firstError: unknown;
    for (const key of this.#encryption.reads) {
      try {
        return await this.#send("read", name, {
          method: "GET",
          headers: { ...headers, ...key },
          accepts: [404, 416],
        });
      } catch (error) {
        if (!mayBeWrongKey(error)) throw error;
        firstError ??= error;
      }
    }
    throw firstError;
  }

  /**
   * Writes an object as a multipart upload. An upload can take hours, so a single signing time would expire.
   * Each request is instead signed with the start time of the previous request. After a long suspension of
   * this process, the store therefore rejects the next request as too old.
   */
  async #upload(
    upload: OwnUpload,
    first: readonly Uint8Array<ArrayBuffer>[],
    further: AsyncIterable<Uint8Array<ArrayBuffer>>,
    { headers, signedMs }: Required<Pick<S3Request, "headers" | "signedMs">>,
  ): Promise<boolean> {
    const { name } = upload;
    const send = (request: Omit<S3Request, "key">): Promise<S3Response> => {
      const signed = { ...request, signedMs };
      signedMs = this.#deps.clock.wallMs();
      return this.#send("write", name, signed);
    };
    const begun = await send({ method: "POST", query: { uploads: "" }, headers });
    const uploadId = textOf(decoder.decode(begun.body), "UploadId");
    if (uploadId === undefined) {
      throw archiveFailed(`write ${name} to ${this.name}`, "the store returned no UploadId");
    }
    upload.abort = { query: { uploadId } };
    const tags: string[] = [];
    const sendPart = async (body: Uint8Array<ArrayBuffer>) => {
      const query = { partNumber: String(tags.length + 1), uploadId };
      const sent = await send({ method: "PUT", query, headers: this.#encryption.upload, body });
      tags.push(sent.headers.get("etag") ?? "");
      // Free the part now instead of at the next full garbage collection.
      body.buffer.transfer(0);
    };
    for (const part of first) await sendPart(part);
    for await (const part of further) await sendPart(part);
    const parts = tags.map((tag, at) =>
      `<Part><PartNumber>${at + 1}</PartNumber><ETag>${escapeXml(tag)}</ETag></Part>`
    );
    const body = encoder.encode(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`);
    const query = { uploadId };
    const ended = await send({
      method: "POST",
      query,
      headers: { ...NEW_ONLY, ...this.#encryption.upload },
      body,
      // After a 409, Amazon S3 requires a new upload, which the caller's next attempt starts.
      accepts: [404, 409, 412],
      // Some stores, such as Moto, give the root element another name, which Amazon's SDKs ignore.
      confirmedBy: ["CompleteMultipartUploadResult", "ETag"],
    });
    const isDone = ended.status < 300 || ended.status === 404;
    if (isDone) upload.abort = undefined;
    if (ended.status < 300 || ended.status === 412) return isDone;
    // A 404 can mean that an earlier attempt completed the upload but its response was lost.
    if (await this.get(name, { last: 1 }) !== undefined) return false;
    const reason = isDone ? "the store discarded the multipart upload" : "another request changed the object";
    throw archiveFailed(`write ${name} to ${this.name}`, reason);
  }

  async *#pages(prefix: string, query: Readonly<Record<string, string>>): AsyncGenerator<ListPage> {
    const what = `list ${this.name}/${prefix}`;
    for (let token: string | undefined, isFirst = true; isFirst || token !== undefined; isFirst = false) {
      const { body } = await this.#requests.send(what, {
        method: "GET",
        query: {
          "list-type": "2",
          "encoding-type": "url",
          prefix: this.#root + prefix,
          ...query,
          ...(token === undefined ? {} : { "continuation-token": token }),
        },
      });
      let page: ListPage;
      try {
        page = readList(decoder.decode(body));
      } catch (cause) {
        throw archiveFailed(
          what,
          "the response is not an object listing; check that the endpoint is an S3-compatible store",
          cause,
        );
      }
      yield page;
      token = page.token;
    }
  }

  #send(verb: "read" | "write", name: string, request: Omit<S3Request, "key">): Promise<S3Response> {
    const preposition = verb === "read" ? "from" : "to";
    return this.#requests.send(`${verb} ${name} ${preposition} ${this.name}`, {
      ...request,
      key: this.#root + name,
    });
  }
}

/** Whether the store rejected a request in a way that a mismatched encryption key can cause. */
function mayBeWrongKey(error: unknown): boolean {
  return error instanceof Error && error.cause instanceof Rejection &&
    [400, 403].includes(error.cause.status);
}

function rangeText(range: ObjectRange): string {
  return "last" in range ? `-${range.last}` : `${range.from}-${range.from + range.length - 1}`;
}

/** Splits an object into parts for a multipart upload. */
async function* partsOf(chunks: ObjectChunks): AsyncGenerator<Uint8Array<ArrayBuffer>, undefined> {
  let partBytes: number = LIMITS.archivePieceBytesMax;
  // Most objects are only a few KiB. Collect the chunks first, and allocate each part's buffer once its size
  // is known.
  const held: Uint8Array[] = [];
  let [length, count] = [0, 0];
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      // Yield a full part only when more data follows, so that the last part is never empty.
      if (length === partBytes) {
        yield joined(held.splice(0), length);
        if (++count === SMALL_PARTS) partBytes *= PART_GROWTH_FACTOR;
        length = 0;
      }
      const some = chunk.subarray(at, at + partBytes - length);
      held.push(some);
      length += some.length;
      at += some.length;
    }
  }
  yield joined(held, length);
}

function joined(chunks: readonly Uint8Array[], length: number): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(length);
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole;
}
