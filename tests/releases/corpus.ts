import type { Program } from "./program.ts";
import { CLIENT_PROGRAMS } from "./programs/client.ts";
import { COMMAND_PROGRAMS } from "./programs/commands.ts";
import { FAULT_PROGRAMS } from "./programs/faults.ts";
import { MIGRATION_PROGRAMS } from "./programs/migrations.ts";
import { POOL_PROGRAMS } from "./programs/pools.ts";
import { MYSQL_PROGRAMS } from "./programs/mysql.ts";
import { SCRIPT_PROGRAMS } from "./programs/scripts.ts";

export const CORPUS: readonly Program[] = [
  ...SCRIPT_PROGRAMS,
  ...MIGRATION_PROGRAMS,
  ...MYSQL_PROGRAMS,
  ...COMMAND_PROGRAMS,
  ...CLIENT_PROGRAMS,
  ...POOL_PROGRAMS,
  ...FAULT_PROGRAMS,
];
