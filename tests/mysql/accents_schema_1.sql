CREATE TABLE t (a VARCHAR(9) COLLATE /* walraft order 1 accents */ NOCASE,
CONSTRAINT "walraft mysql 1" CHECK (1),
CONSTRAINT "walraft mysql order 1 accents" CHECK (1));
