/** The calls that carry a whole HTTP request from a serving process to the main process. Each names the request by an ID. */
import type { HttpRequest, HttpResponse, StreamBody } from "../http/http_message.ts";
import type { Aged } from "./calls.ts";

export interface RelayedRequest extends Pick<HttpRequest, "version" | "method" | "path" | "query"> {
  readonly id: number;
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** A body that is not in memory is read with `readBody`. */
  readonly body: Uint8Array | { readonly length: number | undefined };
}

export interface RelayedResponse extends Aged<Pick<HttpResponse, "status" | "headers" | "committedMs">> {
  /** A stream is read with `readResponse`, and must be ended with `endResponse`. */
  readonly body: readonly (Uint8Array | string)[] | Omit<StreamBody, "chunks">;
  /** If set, `upgrade` must be called. */
  readonly isUpgrade: boolean;
}

/** The methods of the main process. Data is pulled one chunk at a time, so nothing queues up between the processes. */
export interface RelayServer {
  relay(request: RelayedRequest): Promise<RelayedResponse>;
  /** Reports that the client has disconnected. */
  abort(id: number): void;
  readResponse(id: number): Promise<Uint8Array | undefined>;
  endResponse(id: number): Promise<void>;
  /** Runs the upgraded protocol until the connection ends. */
  upgrade(id: number): Promise<void>;
}

/** The methods of the serving process. The last four implement `UpgradedConnection`. */
export interface RelayClient {
  /** See `HttpRequest.admit`. */
  admitted(id: number): void;
  readBody(
    given: { readonly id: number; readonly pauseMsMax: number | undefined },
  ): Promise<Uint8Array | null>;
  read(id: number): Promise<Uint8Array | null>;
  write(given: { readonly id: number; readonly bytes: Uint8Array }): Promise<void>;
  linger(id: number): Promise<void>;
  close(id: number): void;
}
