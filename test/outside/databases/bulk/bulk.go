// Package bulk fills the tables of durable grains with SQL, which is much faster than calls. It knows their format 1.
package bulk

import (
	"database/sql"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"
)

// Cents is the only field of each grain's state.
const Cents = 1_000_000

// Fill stores grains whose identities count from 0. Each has a receipt, and every tenth has a reminder. Those expire and come due in a day.
func Fill(db *sql.DB, kind string, grains int) error {
	born, later := time.Now().Add(-time.Hour).UnixMicro(), time.Now().Add(24*time.Hour).UnixMilli()
	numbers := fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i + 1 < %d) `, grains)
	_, errGrains := db.Exec(numbers + fmt.Sprintf(`INSERT INTO durable_grains (grain, created, version, newest, expires, data)
SELECT '%s/' || i, 1, 1, %d, 0, '{"State":{"Cents":%d}}' FROM n`, kind, born, Cents))
	_, errReceipts := db.Exec(numbers + fmt.Sprintf(`INSERT INTO durable_receipts (grain, id, born, expires, data)
SELECT '%s/' || i, '%013x%016x', %[2]d, %[4]d + i, '{"Outcome":{"Reply":{}}}' FROM n`, kind, born, 0, later))
	errReminders := Remind(db, kind, "later", grains/10, func(i int) (int, int64) { return 10 * i, later + int64(i) })
	return errors.Join(errGrains, errReceipts, errReminders)
}

// Remind stores that many reminders. Their message has the type "ring", with their time in Unix milliseconds as its field Due.
func Remind(db *sql.DB, kind, name string, count int, each func(i int) (identity int, due int64)) error {
	const shards = 16
	rows := make([]string, count)
	for i := range rows {
		identity, due := each(i)
		grain := fmt.Sprint(kind, "/", identity)
		rows[i] = fmt.Sprintf(`('%s', '', '%s', '%s', %d, %d, 0, 0, '', '{"Type":"ring","Body":{"Due":%[5]d}}')`,
			grain, name, kind, crc32.ChecksumIEEE([]byte(grain))%shards, due)
	}
	const insert = `INSERT INTO durable_work (grain, sender, name, kind, shard, due, failing, since, failure, data) VALUES `
	for part := range slices.Chunk(rows, 1000) {
		if _, err := db.Exec(insert + strings.Join(part, ",")); err != nil {
			return err
		}
	}
	return nil
}
