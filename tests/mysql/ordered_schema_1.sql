CREATE TABLE t (a VARCHAR(9) COLLATE /* walraft order 1 latin1 */ NOCASE,
b VARCHAR(9) COLLATE /* walraft order 1 general */ NOCASE,
CONSTRAINT "walraft mysql 1" CHECK (1),
CONSTRAINT "walraft mysql order 1 latin1" CHECK (1));
CREATE VIEW "walraft mysql order 1 latin1" AS SELECT 1;
