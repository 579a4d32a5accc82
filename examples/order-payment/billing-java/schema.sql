CREATE TABLE invoice (order_id VARCHAR(64) PRIMARY KEY, customer VARCHAR(64) NOT NULL, amount BIGINT NOT NULL);

-- Seata's client stores the row images of AT branches here, and takes their ids from the sequence undo_log_id_seq.
CREATE TABLE undo_log (
  id SERIAL PRIMARY KEY, xid VARCHAR(128) NOT NULL, branch_id BIGINT NOT NULL, context VARCHAR(128) NOT NULL,
  rollback_info BYTEA NOT NULL, log_status INT NOT NULL, log_created TIMESTAMP NOT NULL, log_modified TIMESTAMP NOT NULL,
  UNIQUE (xid, branch_id));
