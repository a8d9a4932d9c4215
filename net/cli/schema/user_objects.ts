/** A `sqlite_schema` condition that excludes the internal objects of SQLite and walraft. */
export const IS_USER_OBJECT =
  "name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND name NOT LIKE 'walraft\\_%' ESCAPE '\\'";
