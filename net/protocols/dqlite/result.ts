import type { Response } from "./codec/response.ts";

/** The result of handling a request, which the connection then sends. */
export type Result =
  | { readonly kind: "response"; readonly response: Response }
  /** Complete encoded messages, concatenated. */
  | { readonly kind: "messages"; readonly bytes: Uint8Array }
  /** One message, streamed in chunks. If the stream fails partway, the connection must be closed. */
  | { readonly kind: "stream"; readonly chunks: AsyncIterable<Uint8Array> }
  /** Closes the connection without a response. */
  | { readonly kind: "close" };

export const respond = (response: Response): Result => ({ kind: "response", response });

export const EMPTY: Result = respond({ kind: "empty" });
