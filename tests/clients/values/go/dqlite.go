package main

import (
	"context"
	"database/sql"
	"strings"

	"github.com/canonical/go-dqlite/v3/client"
	"github.com/canonical/go-dqlite/v3/driver"
)

func open(url, _ string) *sql.DB {
	address, database, _ := strings.Cut(url, "/")
	store := client.NewInmemNodeStore()
	store.Set(context.Background(), []client.NodeInfo{{Address: address}})
	sql.Register("dqlite", must(driver.New(store)))
	return must(sql.Open("dqlite", database))
}
