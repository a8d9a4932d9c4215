import { LOCAL_TIMESTAMPS_VIEW } from "../../../core/base/tables/timestamp_traces.ts";

/** A `sqlite_schema` condition that excludes the internal objects of SQLite and walraft, except those that a dump needs. */
export const IS_USER_OBJECT =
  "name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND name NOT LIKE 'walraft\\_%' ESCAPE '\\'";

/** Also excludes the views that record a MySQL database's text order or its local timestamps. */
export const IS_LISTED =
  `${IS_USER_OBJECT} AND name NOT LIKE 'walraft mysql order %' AND name != '${LOCAL_TIMESTAMPS_VIEW}'`;
