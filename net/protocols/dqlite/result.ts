import type { Response } from "./response.ts";

/** What a request is answered with, before it is bytes. */
export type Result =
  | { readonly kind: "response"; readonly response: Response }
  /** Whole messages, one behind the other. */
  | { readonly kind: "messages"; readonly bytes: Uint8Array }
  /** One message in pieces; after a failure in the middle the connection has to be closed. */
  | { readonly kind: "stream"; readonly chunks: AsyncIterable<Uint8Array> }
  /** Nothing to say: the connection is closed. */
  | { readonly kind: "close" };

export const respond = (response: Response): Result => ({ kind: "response", response });

export const EMPTY: Result = respond({ kind: "empty" });
