CREATE TABLE `t` (/* walraft mysql 1 eyJjb21tZW50IjoidGFibGUifQ== */ `id` /* walraft mysql 1 eyJjb21tZW50IjoiKERDMlR5cGU6aWQpIn0= */ INTEGER CONSTRAINT `bigint` PRIMARY KEY AUTOINCREMENT NOT NULL,
`a` /* walraft mysql 1 eyJjb21tZW50IjoiaXQncyAqLyBcXCBcbiDDqSJ9 */ int DEFAULT 1,
`b` text COLLATE NOCASE,
CONSTRAINT "walraft mysql 1" CHECK (1));
CREATE INDEX `t.f` ON `t` /* walraft mysql 1 eyJwYXJzZXIiOiJuZ3JhbSJ9 */ (`b`);
CREATE UNIQUE INDEX `t.k` ON `t` /* walraft mysql 1 eyJjb21tZW50Ijoia2V5In0= */ (`a`, `id`);
