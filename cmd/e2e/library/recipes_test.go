package library

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The manual imports a dump as the superuser, which its extensions need, and then hands the database over again.
func TestImportedTablesBelongToTheApplication(t *testing.T) {
	for format, load := range map[string]string{
		"plain": "pg_dump --no-owner --no-acl old | psql shop -1 -v ON_ERROR_STOP=1 -f -",
		"custom": `pg_dump -Fc -f shop.dump old
			pg_restore --no-owner --no-acl -f dump.sql shop.dump
			psql shop -1 -v ON_ERROR_STOP=1 -f - <dump.sql`,
	} {
		t.Run(format, func(t *testing.T) {
			newSandbox(t).must(`create_server; createdb old
				psql old -c 'CREATE EXTENSION pg_trgm; CREATE EXTENSION dblink; CREATE SCHEMA sales;
					CREATE TABLE sales.orders (id serial); INSERT INTO sales.orders DEFAULT VALUES'
				export ORCH_PG_DATABASES=shop:shop:$top/password ORCH_PG_EXTENSIONS=pg_trgm
				sh $scripts/setup.sh
				` + load + `
				psql -c 'ALTER DATABASE shop OWNER TO CURRENT_USER'
				sh $scripts/setup.sh
				export PGUSER=shop PGDATABASE=shop
				answers 2 'INSERT INTO sales.orders DEFAULT VALUES RETURNING id'
				query 'ALTER TABLE sales.orders ADD note text; CREATE TABLE migrations ()'`)
		})
	}
}

func TestDeletedRowsAreCopiedBack(t *testing.T) {
	s := newSandbox(t)
	s.must(`create_server
		query "CREATE TABLE orders (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, state text);
			INSERT INTO orders (state) VALUES ('deleted'), ('old')"
		archive_after 'format_time $(now) >target'
		query "DELETE FROM orders WHERE id = 1; UPDATE orders SET state = 'changed';
			INSERT INTO orders (state) VALUES ('later')"
		sh $scripts/archive/pitr.sh copy "$(cat target)"
		psql -h $top/tmp -c 'COPY (SELECT * FROM orders WHERE id < 100) TO STDOUT' >orders.tsv
		psql -1 -v ON_ERROR_STOP=1 -c 'CREATE TEMP TABLE lost (LIKE orders)' -c 'COPY lost FROM STDIN' \
			-c 'INSERT INTO orders OVERRIDING SYSTEM VALUE SELECT * FROM lost ON CONFLICT DO NOTHING' <orders.tsv
		query "INSERT INTO orders (state) VALUES ('next')"`)
	require.Equal(t, "1|deleted\n2|changed\n3|later\n4|next", s.must("query 'TABLE orders ORDER BY id'"))
}
