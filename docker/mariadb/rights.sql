-- Lets the SDK detect read-only branches and skip preparing them (VOW-5139).
GRANT PROCESS ON *.* TO 'shop'@'%';
