/** The command table, from which parsing, help and shell completion are generated. */
import { ACTIVITY } from "./admin/activity.ts";
import { COMPAT } from "./admin/compat.ts";
import { CONSUMERS } from "./admin/consumers.ts";
import { JOBS } from "./admin/jobs.ts";
import { MEMBER } from "./admin/member.ts";
import { QUOTA } from "./admin/quota.ts";
import { STATUS } from "./admin/status.ts";
import { TAKE_ARCHIVE } from "./admin/take_archive.ts";
import { TOKEN } from "./admin/token.ts";
import { ERASE } from "./admin/erase.ts";
import { UNMARK } from "./admin/unmark.ts";
import { BACKUP } from "./backup/backup.ts";
import { RESUME } from "./backup/resume.ts";
import { BRANCH } from "./backup/branch.ts";
import { DROP } from "./backup/drop.ts";
import { LOAD } from "./load/load.ts";
import { RESTORE } from "./backup/restore.ts";
import { ROLLBACK } from "./backup/rollback.ts";
import { UNDO } from "./backup/undo.ts";
import { BENCH } from "./bench/bench.ts";
import { CERTS } from "./certs/certs.ts";
import { CLUSTER } from "./cluster/cluster.ts";
import type { Command } from "./command.ts";
import { DEMO } from "./demo/demo.ts";
import { DEV } from "./dev/dev.ts";
import { DIFF } from "./diff/diff.ts";
import { FILES } from "./files/files.ts";
import { FLEET } from "./fleet/fleet.ts";
import { MOVE } from "./fleet/move.ts";
import { ALERTS } from "./monitoring/alerts.ts";
import { DASHBOARD } from "./monitoring/dashboard.ts";
import { MOUNT } from "./mount/mount.ts";
import { RECOVER } from "./node/recover.ts";
import { SERVE } from "./node/serve.ts";
import { VERIFY } from "./node/verify.ts";
import { DEPLOY } from "./procedures/deploy.ts";
import { MODULES } from "./procedures/modules.ts";
import { CREATE } from "./schema/create.ts";
import { MIGRATE } from "./schema/migrate.ts";
import { TYPES } from "./types/types.ts";
import { COPY_PROGRAM } from "./deployment/copy_program.ts";
import { SERVICE } from "./deployment/service.ts";
import { INIT } from "./setup/init.ts";
import { INSTALL } from "./setup/install.ts";
import { SHELL } from "./shell/shell.ts";
import { CHANGES } from "./export/changes.ts";
import { EXPORT } from "./export/export.ts";
import { completionCommand } from "./completion.ts";
import { VERSION } from "./version.ts";

/** All commands under their headings, in the order that `--help` lists them. */
export const COMMAND_GROUPS: readonly (readonly [heading: string, commands: readonly Command[]])[] = [
  ["Running nodes:", [SERVE, DEV, CLUSTER, DEMO]],
  ["Working with data:", [SHELL, LOAD, EXPORT, CHANGES, MIGRATE, TYPES, CREATE, DROP]],
  ["Running SQLite applications:", [MOUNT, ...FILES, COPY_PROGRAM]],
  ["Procedures and jobs:", [DEPLOY, MODULES, JOBS]],
  ["Backup and history:", [BACKUP, RESTORE, BRANCH, RESUME, DIFF, UNDO, ROLLBACK, ERASE, TAKE_ARCHIVE]],
  ["Administration:", [STATUS, ACTIVITY, MEMBER, TOKEN, QUOTA, CONSUMERS, COMPAT, UNMARK, VERIFY, RECOVER]],
  ["Several clusters:", [FLEET, MOVE]],
  ["Deployment and monitoring:", [INIT, INSTALL, CERTS, SERVICE, DASHBOARD, ALERTS, BENCH]],
  ["Other commands:", [completionCommand(() => COMMANDS), VERSION]],
];

export const COMMANDS: readonly Command[] = COMMAND_GROUPS.flatMap(([, commands]) => commands);
