/** The rules for temporary objects that nodes share with the client's `local()`. */

/** The reason for rejecting a temporary object that would disappear as soon as it was created. */
export const NEEDS_SCOPE = "a temporary object lasts only until its transaction ends; " +
  "create and use it in one batch, script or procedure call, or between BEGIN and COMMIT";

/** Selects a DROP statement for each temporary object. A virtual table precedes the tables that store its data. */
export const SELECT_TEMPORARY_DROPS =
  `SELECT format('DROP %s IF EXISTS temp."%w"', type, name) FROM sqlite_temp_schema
  WHERE name NOT GLOB 'sqlite_*' ORDER BY rootpage > 0, rowid DESC`;
