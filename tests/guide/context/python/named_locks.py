import vow.postgres

orders: vow.postgres.Postgres
