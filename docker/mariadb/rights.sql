-- Lets the SDK detect a call that waits for its own transaction, and `vow recover resolve` see old sessions.
GRANT PROCESS ON *.* TO 'shop'@'%';
