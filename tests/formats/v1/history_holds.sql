CREATE TABLE history_holds_1 (database TEXT, name TEXT, cluster TEXT NOT NULL, position INTEGER, updated_ms INTEGER NOT NULL, expires_ms INTEGER, PRIMARY KEY (database, name)) STRICT, WITHOUT ROWID
INSERT INTO history_holds_1 VALUES ('main', 'search', 'CLUSTER', 3, 1700000000000, NULL), ('main', '', 'CLUSTER', NULL, 1700000000000, 4102444800000)
