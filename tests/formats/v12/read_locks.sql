CREATE TABLE read_locks_1 (position INTEGER PRIMARY KEY, name TEXT NOT NULL, node INTEGER NOT NULL, process TEXT NOT NULL, ticket INTEGER NOT NULL, connection INTEGER NOT NULL, expires_ms INTEGER NOT NULL, UNIQUE (process, ticket)) STRICT
INSERT INTO read_locks_1 VALUES (1, '"all"{"connectionId":2097153,"index":1,"databases":[]}', 2, '0123456789abcdef', 1, 2097153, 4102444800000)
INSERT INTO read_locks_1 VALUES (2, '"one"{"connectionId":2097154,"databases":[["main",1]]}', 2, '0123456789abcdef', 2, 2097154, 4102444800000)
INSERT INTO read_locks_1 VALUES (3, '"expired"{"connectionId":2097155,"index":1,"databases":[]}', 2, '0123456789abcdef', 3, 2097155, 1)
