/** Returns the name of the file in a mount's placeholder for a database. It contains the format version. */
export function placeholderRecordName(database: string): string {
  return `walraft-mount-1.${database}.txt`;
}
