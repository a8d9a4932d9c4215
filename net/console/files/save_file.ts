/** Saves a blob as a browser download. */
export function saveFile(name: string, content: Blob): void {
  const url = URL.createObjectURL(content);
  const link = document.createElement("a");
  link.href = url;
  link.download = name;
  link.click();
  // Release the URL after a minute, by which time the download has started.
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}
