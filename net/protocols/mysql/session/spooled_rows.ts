import { Buffer } from "node:buffer";
import { spooledParts, type SpooledPartsDeps } from "../../../server/sessions/spooled_parts.ts";
import type { SpooledResult } from "../../../../core/sql/values.ts";
import type { Reply, Rows } from "../packets/reply.ts";
import { hasOnlyAscii } from "../packets/result_text.ts";
import { EOF_BYTES, RowParts } from "../packets/row_parts.ts";

export interface SpooledRowsDeps extends SpooledPartsDeps {
  readonly reply: Reply;
  readonly status: number;
  readonly isPrepared: boolean;
  /** Throws if the client's character set cannot represent the rows. */
  readonly requireEncoding: (hasOnlyAscii: () => boolean) => void;
  /** Called whenever a part has been read. */
  readonly onPart: () => void;
}

/**
 * Sends a spooled result at the client's pace. If it throws, only whole packets were sent and the final EOF packet
 * was not, so the caller's error packet ends the result.
 */
export async function sendSpooledRows(
  rows: Rows,
  spooled: SpooledResult,
  deps: SpooledRowsDeps,
): Promise<void> {
  const { reply, status, isPrepared, requireEncoding, onPart } = deps;
  const converter = new RowParts(rows.bytes, isPrepared);
  const [columns, end] = [rows.bytes.subarray(0, -EOF_BYTES), rows.bytes.subarray(-EOF_BYTES)];
  let hasBegun = false;
  for await (const part of spooledParts(spooled, deps)) {
    onPart();
    if (!hasBegun) await reply.beginRows(rows, status);
    hasBegun = true;
    await reply.encoded((number) => {
      const packets = converter.packetsOf(part, number);
      requireEncoding(() => hasOnlyAscii(Buffer.concat([columns, packets.bytes, end]), isPrepared));
      return packets;
    });
  }
  await reply.endRows(rows, status);
}
