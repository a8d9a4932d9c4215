CREATE TABLE "note" (`a` INT CHECK (`a` <> 7) /* formerly cG9zdF9jaGtfMQBtZW1vX2Noa18x */,
CONSTRAINT `note_ibfk_1` FOREIGN KEY (`a`) REFERENCES `t` (id) /* formerly cG9zdF9pYmZrXzEAbWVtb19pYmZrXzE= */)
