/** A `sqlite_schema` condition that excludes the internal objects of SQLite and walraft, except those that a dump needs. */
export const IS_USER_OBJECT =
  "name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND name NOT LIKE 'walraft\\_%' ESCAPE '\\'";

/** Also excludes the views that record the text order of a database that was created through MySQL. */
export const IS_LISTED = `${IS_USER_OBJECT} AND name NOT LIKE 'walraft mysql order %'`;
