const BEGINNINGS: readonly (readonly [RegExp, string])[] = [
  [/^\x89PNG\r\n/, "image/png"],
  [/^\xff\xd8\xff/, "image/jpeg"],
  [/^GIF8/, "image/gif"],
  [/^RIFF[^]{4}WEBP/, "image/webp"],
];
const BYTES_READ = 12;

/** Returns the media type if the bytes are an image that browsers can display, and undefined otherwise. */
export function imageType(bytes: Uint8Array): string | undefined {
  const beginning = String.fromCharCode(...bytes.subarray(0, BYTES_READ));
  return BEGINNINGS.find(([pattern]) => pattern.test(beginning))?.[1];
}
