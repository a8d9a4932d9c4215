CREATE TABLE read_locks_1 (position INTEGER PRIMARY KEY, name TEXT NOT NULL, node INTEGER NOT NULL, process TEXT NOT NULL, ticket INTEGER NOT NULL, connection INTEGER NOT NULL, expires_ms INTEGER NOT NULL, UNIQUE (process, ticket)) STRICT
INSERT INTO read_locks_1 VALUES (1, '"admin"{"connectionId":2097153,"databases":[["main",1,["t"]]]}', 2, '0123456789abcdef', 1, 2097153, 4102444800000)
