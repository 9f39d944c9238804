package main

import (
	"database/sql"
	"errors"
	"os"
	"strings"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	_ "modernc.org/sqlite"             // the driver "sqlite", which needs no C compiler
)

// openDatabase opens a PostgreSQL URL or an SQLite file.
func openDatabase(source string) (*sql.DB, error) {
	driver, connections := "pgx", 8
	if !strings.HasPrefix(source, "postgres://") && !strings.HasPrefix(source, "postgresql://") {
		if strings.ContainsAny(source, "?=") || strings.Contains(source, "://") {
			return nil, errors.New("it is neither a postgres:// URL nor a plain file name")
		}
		// Other users cannot read a new file. SQLite gives its journal the same mode.
		file, err := os.OpenFile(source, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err == nil {
			err = file.Close()
		}
		if err != nil && !errors.Is(err, os.ErrExist) {
			return nil, err
		}
		driver, connections = "sqlite", 1 // SQLite has one writer at a time
		source += "?_pragma=busy_timeout(5000)&_pragma=journal_mode(WAL)&_txlock=immediate"
	}
	db, err := sql.Open(driver, source)
	if err == nil {
		db.SetMaxOpenConns(connections)
		db.SetMaxIdleConns(connections)
	}
	return db, err
}
