import type { Fetch } from "../../client/calls/runtime.ts";

/** @param share the fraction of the body sent so far, from 0 to 1 */
type OnProgress = (share: number) => void;

/**
 * Sends files with `XMLHttpRequest`, because `fetch` does not report upload progress. Other requests use
 * `fetch`.
 */
export function uploadFetch(onProgress: OnProgress): Fetch {
  return (url, init) => init.body instanceof Blob ? send(url, init, init.body, onProgress) : fetch(url, init);
}

function send(
  url: string,
  { method = "PUT", headers, signal }: RequestInit,
  body: Blob,
  onProgress: OnProgress,
) {
  return new Promise<Response>((resolve, reject) => {
    const request = new XMLHttpRequest();
    const abort = () => request.abort();
    const end = () => signal?.removeEventListener("abort", abort);
    request.open(method, url);
    for (const [name, value] of new Headers(headers)) request.setRequestHeader(name, value);
    request.upload.onprogress = ({ loaded, total }) => onProgress(total === 0 ? 1 : loaded / total);
    request.onload = () => {
      end();
      resolve(new Response(request.responseText, { status: request.status, headers: headersOf(request) }));
    };
    request.onerror = () => {
      end();
      reject(new TypeError("the connection was lost"));
    };
    request.onabort = () => {
      end();
      reject(signal?.reason ?? new TypeError("the upload was canceled"));
    };
    signal?.throwIfAborted();
    signal?.addEventListener("abort", abort);
    request.send(body);
  });
}

function headersOf(request: XMLHttpRequest): Headers {
  const lines = request.getAllResponseHeaders().trim().split(/\r?\n/).filter((line) => line !== "");
  return new Headers(lines.map((line): [string, string] => {
    const at = line.indexOf(":");
    return [line.slice(0, at), line.slice(at + 1).trim()];
  }));
}
