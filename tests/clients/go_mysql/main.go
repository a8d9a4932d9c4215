// Exercises Go's MySQL driver. Arguments: a data source name and the address of another node.
package main

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/go-sql-driver/mysql"
)

const attack = "x'y\\z\" OR 1=1 -- \x00é"

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func check(isSo bool, what ...any) {
	if !isSo {
		panic(fmt.Sprint(what...))
	}
}

func use(db *sql.DB, table string) {
	must(db.Ping())
	_, err := db.Exec("CREATE TABLE " + table + " (id INTEGER PRIMARY KEY, name TEXT UNIQUE, made DATETIME(6), data BLOB, size DOUBLE)")
	must(err)
	made := time.Date(2020, 1, 2, 3, 4, 5, 6000, time.UTC)
	data := []byte{0, 255, '\'', '\\'}
	result, err := db.Exec("INSERT INTO "+table+" (name, made, data, size) VALUES (?, ?, ?, ?)", attack, made, data, 1.5)
	must(err)
	id, err := result.LastInsertId()
	must(err)
	check(id == 1, "id ", id)

	var name string
	var readMade time.Time
	var readData []byte
	var size float64
	var nothing sql.NullInt64
	row := db.QueryRow("SELECT name, made, data, size, NULL FROM "+table+" WHERE name = ? AND id = ?", attack, id)
	must(row.Scan(&name, &readMade, &readData, &size, &nothing))
	check(name == attack && readMade.Equal(made) && bytes.Equal(readData, data) && size == 1.5 && !nothing.Valid,
		name, readMade, readData, size, nothing)

	_, err = db.Exec("INSERT INTO "+table+" (name) VALUES (?)", attack)
	var failure *mysql.MySQLError
	check(errors.As(err, &failure) && failure.Number == 1062, err)

	tx, err := db.Begin()
	must(err)
	_, err = tx.Exec("DELETE FROM " + table)
	must(err)
	must(tx.Rollback())
	var count int
	must(db.QueryRow("SELECT count(*) FROM " + table).Scan(&count))
	check(count == 1, "count ", count)

	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	endless := "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"
	_, err = db.ExecContext(ctx, endless)
	check(errors.Is(err, context.DeadlineExceeded), err)
	must(db.Ping())
}

func main() {
	for table, options := range map[string]string{"prepared": "", "interpolated": "&interpolateParams=true"} {
		db, err := sql.Open("mysql", os.Args[1]+"?parseTime=true"+options)
		must(err)
		use(db, table)
		must(db.Close())
	}
}
