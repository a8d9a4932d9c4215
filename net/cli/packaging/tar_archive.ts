import { packTar } from "modern-tar";

export interface TarFile {
  readonly name: string;
  readonly bytes: Uint8Array;
  readonly executable: boolean;
}

/** Times and owners are zero, so the same files give the same bytes. */
export function tarArchive(files: readonly TarFile[]): Promise<Uint8Array<ArrayBuffer>> {
  return packTar(files.map(({ name, bytes, executable }) => ({
    header: {
      name,
      size: bytes.length,
      mode: executable ? 0o755 : 0o644,
      mtime: new Date(0),
      uid: 0,
      gid: 0,
    },
    body: bytes,
  })));
}
