-- Lets the SDK detect read-only branches and skip preparing them.
GRANT PROCESS ON *.* TO 'shop'@'%';
