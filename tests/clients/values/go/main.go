// Runs a script of the value tests; see ../script.ts. Build it with one of the other files, which imports a driver.
package main

import (
	"database/sql"
	"encoding/hex"
	"fmt"
	"log"
	"math"
	"os"
	"strconv"
	"strings"
)

type session interface {
	Exec(string, ...any) (sql.Result, error)
	QueryRow(string, ...any) *sql.Row
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func decode(text string) any {
	kind, content, _ := strings.Cut(text, ":")
	switch kind {
	case "integer":
		return must(strconv.ParseInt(content, 10, 64))
	case "real":
		return math.Float64frombits(must(strconv.ParseUint(content, 16, 64)))
	case "text":
		return string(must(hex.DecodeString(content)))
	case "blob":
		return must(hex.DecodeString(content))
	case "boolean":
		return content == "true"
	}
	return nil
}

func encode(value any) string {
	switch value := value.(type) {
	case int64:
		return fmt.Sprint("integer:", value)
	case float64:
		return fmt.Sprintf("real:%016x", math.Float64bits(value))
	case string:
		return fmt.Sprintf("text:%x", value)
	case []byte:
		return fmt.Sprintf("blob:%x", value)
	case bool:
		return fmt.Sprint("boolean:", value)
	}
	return "null:"
}

func main() {
	db := open(os.Args[2], os.Args[3])
	db.SetMaxOpenConns(1)
	var on session = db
	for _, line := range strings.Split(string(must(os.ReadFile(os.Args[1]))), "\n") {
		fields := strings.Split(line, "\t")
		var args []any
		for _, text := range fields[2:] {
			args = append(args, decode(text))
		}
		var err error
		result := "ok"
		switch fields[0] {
		case "execute":
			_, err = on.Exec(fields[1], args...)
		case "query":
			var value any
			err = on.QueryRow(fields[1], args...).Scan(&value)
			result = encode(value)
		case "begin":
			on = must(db.Begin())
		case "commit":
			err, on = on.(*sql.Tx).Commit(), db
		case "rollback":
			err, on = on.(*sql.Tx).Rollback(), db
		}
		if err != nil {
			result = "error: " + strings.ReplaceAll(err.Error(), "\n", " ")
		}
		fmt.Println(result)
	}
}
