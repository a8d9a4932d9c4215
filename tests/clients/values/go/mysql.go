package main

import (
	"database/sql"

	_ "github.com/go-sql-driver/mysql"
)

func open(url, _ string) *sql.DB {
	return must(sql.Open("mysql", url))
}
