CREATE TABLE named_locks_1 (position INTEGER PRIMARY KEY, name TEXT NOT NULL, node INTEGER NOT NULL, process TEXT NOT NULL, ticket INTEGER NOT NULL, connection INTEGER NOT NULL, expires_ms INTEGER NOT NULL, UNIQUE (process, ticket)) STRICT
INSERT INTO named_locks_1 VALUES (1, 'main/held', 2, '0123456789abcdef', 1, 2097153, 4102444800000)
INSERT INTO named_locks_1 VALUES (2, 'main/restarted', 1, 'fedcba9876543210', 1, 1048577, 4102444800000)
