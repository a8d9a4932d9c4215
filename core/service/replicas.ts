import type { Milliseconds, PageNumber } from "../base/ids.ts";

export interface FramesRequest {
  readonly database: string;
  readonly generation: number;
  /** The number of the first frame. Frames count from 1 in each generation. */
  readonly first: number;
  /** The maximum number of frames, at least 1. */
  readonly count: number;
  readonly timeoutMs: Milliseconds;
  readonly storedTokenMs?: Milliseconds | undefined;
}

export interface FrameHeader {
  readonly pageNumber: PageNumber;
  /** The database's page count if the frame is the last of its transaction, and otherwise 0. */
  readonly pageCount: number;
}

export interface FramesResponse {
  /** Empty if the replica has every committed frame of the generation. */
  readonly frames: readonly FrameHeader[];
  /** The pages of the frames, concatenated. */
  readonly pages: Uint8Array;
  /** The generation to read next. It advances only in a response without frames. */
  readonly generation: number;
}

/**
 * Serves libSQL's embedded replicas. A replica downloads the database as it was when a generation began, and then
 * appends that generation's page versions to its WAL. A position means the same pages on every node.
 * For `storedTokenMs`, see `TokenAge`.
 */
export interface Replicas {
  /** Returns the generation from which a new replica should start. */
  startReplica(database: string, timeoutMs: Milliseconds, storedTokenMs?: Milliseconds): Promise<number>;
  /** Streams the database file as it was when the generation began. The caller must finish or end the stream. */
  exportReplica(
    database: string,
    generation: number,
    timeoutMs: Milliseconds,
    storedTokenMs?: Milliseconds,
  ): Promise<{ readonly bytes: number; readonly chunks: AsyncIterableIterator<Uint8Array> }>;
  /**
   * Reads frames. The read is linearizable.
   * @throws NodeError `view_expired` if no node can ever serve the position
   */
  readFrames(request: FramesRequest): Promise<FramesResponse>;
}
