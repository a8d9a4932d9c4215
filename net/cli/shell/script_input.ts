/** Reads the shell's scripts. A script is decoded before it runs, so that a wrong encoding changes nothing. */
import type { EncodingOption } from "../../common/file_encoding.ts";
import { checkScript, decodeScript } from "../load/scripts/decode_script.ts";
import type { Input } from "../terminal/output.ts";

/** A pipe may never end, or its writer may be waiting for a result, so the shell waits only this long for its end. */
const READ_AHEAD_MS = 1_000;
/** Limits the memory for text that has been read ahead. */
const READ_AHEAD_CHARACTERS_MAX = 64 * 1024 * 1024;

/** Yields a script's text. A regular file is checked to its end first, and a pipe as far as `readAhead` gets. */
export async function* checkedScript(
  input: Pick<Input, "bytes" | "peek">,
  option: EncodingOption,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const file = input.peek?.();
  if (file !== undefined) await checkScript(file, option, signal);
  const texts = decodeScript(input.bytes(), option);
  yield* file === undefined ? readAhead(texts, () => AbortSignal.timeout(READ_AHEAD_MS)) : texts;
}

/**
 * Buffers texts until they end, reach the size limit or time out. An error before then yields nothing.
 * @param startTimeout is called when the first text arrives
 */
export async function* readAhead(
  texts: AsyncIterator<string>,
  startTimeout: () => AbortSignal,
  charactersMax: number = READ_AHEAD_CHARACTERS_MAX,
): AsyncGenerator<string> {
  try {
    let next = texts.next();
    await next;
    const timedOut = Promise.withResolvers<undefined>();
    startTimeout().addEventListener("abort", () => timedOut.resolve(undefined));
    const held: string[] = [];
    for (let characters = 0; characters < charactersMax; next = texts.next()) {
      const result = await Promise.race([timedOut.promise, next]);
      if (result === undefined || result.done) break;
      held.push(result.value);
      characters += result.value.length;
    }
    // The error is thrown below, after the buffered texts.
    next.catch(() => {});
    yield* held.splice(0);
    for (let result = await next; !result.done; result = await texts.next()) yield result.value;
  } finally {
    // This is not awaited, because it waits for a pending read, and the pipe may be idle.
    texts.return?.().catch(() => {});
  }
}
