import { clientCommand } from "../connection/client_command.ts";
import { copyArguments, readCopy, readState, replaceOption, STATE } from "./file_options.ts";

export const BACKUP = clientCommand({
  name: "backup",
  summary: "save one or all databases as SQLite files",
  args: copyArguments("file to write, or - for standard output"),
  options: [
    { kind: "text", name: "all", value: "DIR", help: "save every database as DIR/NAME.db" },
    replaceOption("overwrite existing files"),
    ...STATE,
  ],
  examples: [
    "walraft backup shop shop.db",
    "walraft backup shop before.db --as-of 10m",
    "walraft backup --all ./backups",
  ],
  notes:
    `Each file is a consistent snapshot, taken without blocking writes. The file name ends in .partial until the
file is complete and synced to disk. With --all, a failed database does not stop the others; the last line
lists the failures and the exit code is 1. When writing to standard output, only the exit code shows whether
the backup is complete, so use set -o pipefail in scripts.

Tokens, quotas and change feed consumers are saved only by --all with an admin token. In a fleet, --all saves
the databases of all clusters, and fails if one is unavailable. It saves a mount's databases at one log index.

A backup to a stopped mount's placeholder replaces it, with the database's owner, mode and journal mode.

To recover deleted rows, back up the database with --as-of and restore the file under another name.

This crontab line saves all databases at 3:15 every night, in one directory per day. Cron mails any errors:
  15 3 * * *  /usr/local/bin/walraft backup --all /var/backups/walraft/$(date +\\%F) >/dev/null`,
  read: (given, reader) => ({ ...readCopy(given), ...readState(given, reader) }),
  run: async (options, context) => await (await import("./copy_databases.ts")).runBackup(options, context),
});
