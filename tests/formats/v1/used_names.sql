CREATE TABLE used_names (name TEXT PRIMARY KEY, created_ms INTEGER) STRICT, WITHOUT ROWID;
INSERT INTO used_names VALUES ('team-gone', NULL);
