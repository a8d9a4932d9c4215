package main

import (
	"database/sql"

	_ "github.com/tursodatabase/libsql-client-go/libsql"
)

func open(url, _ string) *sql.DB {
	return must(sql.Open("libsql", url))
}
