package main

import (
	"database/sql"
	"os"

	"github.com/tursodatabase/go-libsql"
)

func open(url, mode string) *sql.DB {
	if mode != "replica" {
		return must(sql.Open("libsql", url))
	}
	return sql.OpenDB(must(libsql.NewEmbeddedReplicaConnector(os.Args[1]+".replica", url)))
}
