/**
 * The format of messages between a node and its child processes. Both sides run the same program on the same
 * machine, so the format has no version and uses the machine's byte order.
 *
 * A frame is `[length of the rest][word count][text length][words][text][parts]`, with 32-bit numbers.
 *
 * - The words describe the message's values in depth-first order. Each has a `Tag` in its low bits, and a number.
 * - The text is a JSON array of strings, or is empty. JSON keeps lone surrogates, and one native call decodes
 *   all strings.
 * - The parts are the contents of the typed arrays.
 *
 * Both sides of a pipe keep a table of recent strings and property names, so a typical message has no text.
 * Frames must therefore be decoded in the order in which they were encoded.
 */

export const WORD_BYTES = 4;
export const HEAD_WORDS = 3;
export const TAG_BITS = 4;

export const Tag = {
  null: 0,
  /** The number is 0 or 1. */
  boolean: 1,
  /** The number is the value. */
  integer: 2,
  /** The next two words are the value. */
  float: 3,
  /** The next string is the value's digits. */
  bigint: 4,
  /** The next string is the value. */
  text: 5,
  /** Like `text`, but the value is also stored in the table. The number is its index. */
  newText: 6,
  /** The number is an index in the table. */
  knownText: 7,
  /** The number is the length, and the elements follow. */
  array: 8,
  /** The number counts the properties. The name and the value of each follow. */
  object: 9,
  /** The number is an index in `TYPED_ARRAYS`. The next word is the length of the next part, in bytes. */
  typedArray: 10,
} as const;

export const TYPED_ARRAYS = [Uint8Array, Uint32Array, Float64Array] as const;

/** Converts between a float and its two words. */
export const FLOAT: Float64Array = new Float64Array(1);
export const FLOAT_WORDS: Int32Array = new Int32Array(FLOAT.buffer);
