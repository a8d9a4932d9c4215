import { Buffer } from "node:buffer";
import { Client, credentials } from "@grpc/grpc-js";

const asIs = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Uses the reference gRPC client to send messages that are already encoded. */
export class GrpcClient {
  readonly #client: Client;

  constructor(port: number) {
    this.#client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
  }

  /** If the call fails, the promise rejects with a ServiceError. */
  call(path: string, message: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve, reject) =>
      this.#client.makeUnaryRequest(
        path,
        asIs,
        asIs,
        asIs(message),
        (error, response) => error === null ? resolve(response!) : reject(error),
      )
    );
  }

  close(): void {
    this.#client.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
