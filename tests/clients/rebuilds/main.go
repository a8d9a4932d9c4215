// Runs one migration tool over libsql-client-go. Usage: TOOL URL DIRECTORY
package main

import (
	"context"
	"database/sql"
	"log"
	"os"

	"ariga.io/atlas/sql/schema"
	atlas "ariga.io/atlas/sql/sqlite"
	"github.com/golang-migrate/migrate/v4"
	"github.com/golang-migrate/migrate/v4/database/sqlite3"
	_ "github.com/golang-migrate/migrate/v4/source/file"
	"github.com/pressly/goose/v3"
	_ "github.com/tursodatabase/libsql-client-go/libsql"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// addCheck lets Atlas plan and apply a new CHECK constraint, for which it rebuilds the table.
func addCheck(db *sql.DB) {
	ctx := context.Background()
	driver := must(atlas.Open(db))
	current := must(driver.InspectSchema(ctx, "main", nil))
	wanted := must(driver.InspectSchema(ctx, "main", nil))
	owner, _ := wanted.Table("owner")
	owner.AddChecks(schema.NewCheck().SetName("positive").SetExpr("id > 0"))
	tx := must(atlas.OpenTx(ctx, db, nil))
	check(must(atlas.Open(tx)).ApplyChanges(ctx, must(driver.SchemaDiff(current, wanted))))
	check(tx.Commit())
}

func main() {
	tool, db, directory := os.Args[1], must(sql.Open("libsql", os.Args[2])), os.Args[3]
	switch tool {
	case "goose":
		check(goose.SetDialect("turso"))
		check(goose.Up(db, directory))
	case "migrate", "migrate-no-transaction":
		driver := must(sqlite3.WithInstance(db, &sqlite3.Config{NoTxWrap: tool != "migrate"}))
		check(must(migrate.NewWithDatabaseInstance("file://"+directory, "main", driver)).Up())
	case "atlas":
		addCheck(db)
	}
}
