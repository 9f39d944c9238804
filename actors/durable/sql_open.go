package durable

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"
)

// This file opens a database: it checks its settings, and creates or checks the tables.

// format is the version of the tables, and of the JSON in them.
const format = 1

const createMeta = `CREATE TABLE IF NOT EXISTS durable_meta (
  id INTEGER PRIMARY KEY, format INTEGER NOT NULL, purged BIGINT NOT NULL, floor BIGINT NOT NULL)`

// In these, KEY is text that is compared as bytes. A row's created is its first version. Work is failing if its since is not 0.
var createTables = []string{
	`CREATE TABLE durable_grains (grain KEY PRIMARY KEY, created BIGINT NOT NULL, version BIGINT NOT NULL, newest BIGINT NOT NULL,
  expires BIGINT NOT NULL, data TEXT NOT NULL)`,
	`CREATE INDEX durable_grains_expiry ON durable_grains (expires) WHERE expires > 0`,
	`CREATE TABLE durable_receipts (grain KEY NOT NULL, id KEY NOT NULL, born BIGINT NOT NULL, expires BIGINT NOT NULL,
  data TEXT NOT NULL, PRIMARY KEY (grain, id)) COMPACT`,
	`CREATE INDEX durable_receipts_expiry ON durable_receipts (expires) WHERE expires > 0`,
	`CREATE TABLE durable_work (grain KEY NOT NULL, sender KEY NOT NULL, name KEY NOT NULL, kind KEY NOT NULL, shard INTEGER NOT NULL,
  due BIGINT NOT NULL, failing INTEGER NOT NULL, since BIGINT NOT NULL, failure TEXT NOT NULL, data TEXT NOT NULL,
  PRIMARY KEY (grain, sender, name))`,
	`CREATE INDEX durable_work_of_grain ON durable_work (grain, due, name)`,
	`CREATE INDEX durable_work_of_shard ON durable_work (kind, failing, shard, due)`,
	`CREATE INDEX durable_work_of_sender ON durable_work (sender) WHERE sender <> ''`,
}

// creationLock is the number of PostgreSQL's advisory lock under which a member creates the tables.
const creationLock = 0x64757261626c65

// SQL returns the store in an SQLite or PostgreSQL database, and creates its tables, whose names begin with "durable_". Import the driver,
// and close db after the node's Shutdown. All members of a cluster need the same database.
//
// It fails with [ErrConfig] if the database's settings can lose a confirmed commit, or if a newer release has written the tables. A
// failover or a restore that loses commits breaks every guarantee: stop all members before you go on from there.
func SQL(ctx context.Context, db *sql.DB) (*Store, error) {
	if db == nil {
		return nil, fmt.Errorf("%w: the database is nil", ErrConfig)
	}
	s := &sqlTables{db: db, prepared: make(map[string]*sql.Stmt)}
	err := s.open(ctx)
	// Members that start together can find an SQLite file locked, whatever its busy_timeout.
	for end := time.Now().Add(storeTime); err != nil && isLocked(err) && time.Now().Before(end); err = s.open(ctx) {
		time.Sleep(10 * time.Millisecond)
	}
	if err != nil {
		return nil, fmt.Errorf("durable: opening the store: %w", err)
	}
	return &Store{tables: s}, nil
}

// isLocked goes by SQLite's own text, since each driver has its own type of error.
func isLocked(err error) bool { return strings.Contains(err.Error(), "database is locked") }

func (s *sqlTables) open(ctx context.Context) error {
	if err := s.db.PingContext(ctx); err != nil {
		return err
	}
	var fsync, commits, encoding string
	var standby bool
	const settings = `SELECT current_setting('fsync'), current_setting('synchronous_commit'), current_setting('server_encoding'),
pg_is_in_recovery()`
	notPostgreSQL := s.db.QueryRowContext(ctx, settings).Scan(&fsync, &commits, &encoding, &standby)
	switch {
	case notPostgreSQL != nil:
		s.turn = make(chan struct{}, 1)
		if err := s.checkSQLite(ctx); errors.Is(err, ErrConfig) {
			return err
		} else if err != nil {
			return fmt.Errorf("as SQLite: %w; as PostgreSQL: %w", err, notPostgreSQL)
		}
	case standby:
		return fmt.Errorf("%w: the server is a standby: connect to the primary", ErrConfig)
	case encoding != "UTF8" && encoding != "SQL_ASCII": // one grain's text would fail the commits of others
		return fmt.Errorf("%w: its encoding is %s: create the database with ENCODING 'UTF8'", ErrConfig, encoding)
	case fsync != "on":
		return fmt.Errorf("%w: a crash can lose commits: set fsync = on in postgresql.conf", ErrConfig)
	case commits == "off":
		return fmt.Errorf("%w: a crash can lose commits: add synchronous_commit=on to the connection's settings", ErrConfig)
	}
	return s.transact(ctx, func(tx *sql.Tx) error { return s.create(ctx, tx) })
}

func (s *sqlTables) checkSQLite(ctx context.Context) error {
	const full = 2
	var file, journal string
	var synchronous int
	const settings = `SELECT file, journal_mode, synchronous FROM pragma_database_list, pragma_journal_mode, pragma_synchronous
WHERE name = 'main'`
	switch err := s.db.QueryRowContext(ctx, settings).Scan(&file, &journal, &synchronous); {
	case err != nil:
		return err
	case file == "":
		return fmt.Errorf("%w: the database is in memory: give it a file, or use durable.Memory in a test", ErrConfig)
	case journal == "off" || journal == "memory":
		return fmt.Errorf("%w: a crash can corrupt the file: set the pragma journal_mode to WAL in the data source name", ErrConfig)
	case synchronous < full:
		return fmt.Errorf("%w: a power loss can lose commits: set the pragma synchronous to FULL in the data source name", ErrConfig)
	}
	return nil
}

// create makes the tables, unless another member has. That one has then made all of them.
func (s *sqlTables) create(ctx context.Context, tx *sql.Tx) error {
	types := strings.NewReplacer(" KEY NOT", " TEXT NOT", " KEY PRIMARY", " TEXT PRIMARY", "COMPACT", "WITHOUT ROWID")
	if !s.isSQLite() {
		types = strings.NewReplacer(" KEY NOT", ` TEXT COLLATE "C" NOT`, " KEY PRIMARY", ` TEXT COLLATE "C" PRIMARY`, "COMPACT", "")
		if _, err := tx.ExecContext(ctx, `SELECT pg_advisory_xact_lock($1)`, creationLock); err != nil {
			return err
		}
	}
	if _, err := tx.ExecContext(ctx, createMeta); err != nil {
		return err
	}
	var stored int
	switch err := tx.QueryRowContext(ctx, `SELECT format FROM durable_meta`).Scan(&stored); {
	case err == nil:
		return checkFormat(stored)
	case !errors.Is(err, sql.ErrNoRows):
		return err
	}
	for _, statement := range createTables {
		if _, err := tx.ExecContext(ctx, types.Replace(statement)); err != nil {
			return err
		}
	}
	_, err := tx.ExecContext(ctx, `INSERT INTO durable_meta (id, format, purged, floor) VALUES (1, $1, 0, 0)`, format)
	return err
}

func checkFormat(stored int) error {
	if stored != format {
		return fmt.Errorf("%w: the tables have the format %d, and this release knows only %d: upgrade it", ErrConfig, stored, format)
	}
	return nil
}
