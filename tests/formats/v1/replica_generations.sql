CREATE TABLE replica_generations_1 (database TEXT, cluster TEXT, named_at INTEGER, generation INTEGER, start INTEGER NOT NULL, frames INTEGER NOT NULL, mark INTEGER NOT NULL, expires_ms INTEGER NOT NULL, PRIMARY KEY (database, cluster, named_at, generation)) STRICT, WITHOUT ROWID
INSERT INTO replica_generations_1 VALUES ('main', 'CLUSTER', NAMED_AT, 5000000, NAMED_AT, 4095, MARK, 4102444800000)
