/** A DROP TABLE whose foreign key actions, or the triggers that those fired, changed rows in other tables. */
export interface DropEffect {
  readonly table: string;
  readonly changedRows: number;
  /** Set if it kept the referring rows instead, because this table, which the client did not fill, had the same rows. */
  readonly keptBy?: string;
}

export function warningOfDrop({ table, changedRows, keptBy }: DropEffect): string {
  if (keptBy !== undefined) {
    return `DROP TABLE ${table} kept the rows that refer to it, because it was replaced with the same rows from ` +
      `${keptBy}; to run their ON DELETE actions, DELETE the rows of ${table} before you drop it`;
  }
  const rows = changedRows === 1 ? "1 row" : `${changedRows} rows`;
  return `DROP TABLE ${table} deleted or changed ${rows} in other tables through their foreign keys`;
}
