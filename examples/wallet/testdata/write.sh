#!/usr/bin/env bash
# Writes the fixtures beside this script with the wallet of v0.13.0: write.sh PROGRAM URL, with the URL of an empty PostgreSQL database.
# A trigger fails the credit of two transfers, so that they stay debited. It is dropped once the program has been killed.
set -euo pipefail
program=$(realpath "$1") url=$2 front=127.0.0.1:18080
cd "$(dirname "$0")"
trap 'kill -KILL $(jobs -p) 2>/dev/null || true' EXIT

put() {
	local status
	status=$(curl -s -o /dev/null -w '%{http_code}' -X PUT "$front/transfers/$1" -d "{\"from\": \"$2\", \"to\": \"$3\", \"cents\": $4}")
	[ "$status" = "$5" ] || { echo "$1: status $status" >&2; exit 1; }
}

# write DATABASE CLIENT CREATE DROP
write() {
	"$program" -db "$1" -http $front -rail 127.0.0.1:0 -admin 127.0.0.1:0 &
	until curl -sf -o /dev/null $front/accounts/bank; do sleep 0.1; done
	put funded bank alice 1000 200
	put paid alice bob 300 200
	put refused bob carol 400 422
	put later bank bob 500 200
	put own alice alice 100 200
	put untouched bank erin 7 200
	"$2" "$1" <<<"$3"
	put open-1 alice carol 50 202
	put open-2 bob dave 20 202
	kill -KILL $!
	wait $! || true
	"$2" "$1" <<<"$4"
}

rm -f v0.13.0.db*
write v0.13.0.db sqlite3 "CREATE TRIGGER hold BEFORE UPDATE ON transfers BEGIN SELECT RAISE(ABORT, 'held'); END;" 'DROP TRIGGER hold;'
write "$url" psql "CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''held''; END';
CREATE TRIGGER hold BEFORE UPDATE ON transfers FOR EACH ROW EXECUTE FUNCTION hold();" 'DROP FUNCTION hold CASCADE;'
pg_dump --inserts --no-owner "$url" | grep -v -e '^--' -e '^$' -e '^SET ' -e '^SELECT pg_catalog' -e '^[\]' >v0.13.0.sql
