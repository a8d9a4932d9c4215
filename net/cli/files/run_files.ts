/** Implements `walraft files list` and `walraft files extract`. */
import { type Path, pathOfText, typeOf } from "../../../core/mount/directory/stored_format.ts";
import { visible } from "../../common/visible_text.ts";
import { entriesOf } from "../backup/named_files.ts";
import { EXIT } from "../command.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { Extraction } from "./extraction.ts";
import { shownName } from "./file_names.ts";
import { loadSetTime } from "./set_time.ts";
import { type FileVisitor, readStoredFiles, type SourceOptions, type StoredFile } from "./stored_files.ts";

interface ExtractOptions extends SourceOptions {
  readonly directory: string;
  readonly paths: readonly string[];
}

const TYPE_LETTERS = { file: "-", directory: "d", symlink: "l", unknown: "?" } as const;

export async function listFiles(options: SourceOptions, context: ClientContext): Promise<number> {
  const onFile = (file: StoredFile): void => context.output.stdout(formatFile(file));
  await readStoredFiles(options, { paths: [], withContent: false }, { onFile }, context);
  return EXIT.ok;
}

function formatFile(file: StoredFile): string {
  const { path, mode, size, modifiedNs, target } = file;
  const type = typeOf(file) ?? "unknown";
  const permissions = [..."rwxrwxrwx"].map((letter, at) => mode & (0o400 >> at) ? letter : "-").join("");
  const time = `${new Date(Number(modifiedNs / 1_000_000n)).toISOString().slice(0, 19)}Z`;
  const link = type === "symlink" ? ` -> ${shownName(target)}` : "";
  return `${TYPE_LETTERS[type]}${permissions} ${String(size).padStart(12)} ${time} ${
    shownName(path)
  }${link}\n`;
}

export async function extractFiles(options: ExtractOptions, context: ClientContext): Promise<number> {
  const { database, directory, paths } = options;
  const { output } = context;
  if ((await entriesOf(directory)).size > 0) {
    throw new Error(`Cannot extract into ${directory}: it is not empty; specify a new directory`);
  }
  let skippedCount = 0;
  const onSkipped = (path: Path, reason: string): void => {
    skippedCount++;
    output.stderr(`Skipped ${shownName(path)}: ${visible(reason)}\n`);
  };
  using extraction = new Extraction(directory, onSkipped, await loadSetTime());
  const missing = new Set<Path>(paths.map(pathOfText));
  const visitor: FileVisitor = {
    onFile(file) {
      missing.delete(file.path);
      extraction.onFile(file);
    },
    onChunk: (chunk) => extraction.onChunk(chunk),
  };
  await readStoredFiles(options, { paths, withContent: true }, visitor, context).catch((error) => {
    if (extraction.createdCount > 0) output.stderr(`${directory} has only some of the files\n`);
    throw error;
  });
  extraction.finish();
  output.stdout(
    `${database}: extracted into ${directory}; files, directories and links: ${extraction.createdCount}\n`,
  );
  if (missing.size > 0) {
    throw new Error(
      `${database} has no ${[...missing].map(shownName).join(", ")}; walraft files list shows its paths`,
    );
  }
  if (skippedCount > 0) throw new Error(`Not all paths were extracted; skipped: ${skippedCount}`);
  return EXIT.ok;
}
