-- The tables of one bank, for PostgreSQL and MySQL.
CREATE TABLE account (
  id bigint PRIMARY KEY,
  balance_cents bigint NOT NULL
);

-- One row for each change of a balance. `transfer` is not unique: Vow, not a constraint, rejects duplicate requests.
CREATE TABLE entry (
  id serial PRIMARY KEY,
  transfer varchar(40) NOT NULL,
  account_id bigint NOT NULL,
  amount_cents bigint NOT NULL
);
