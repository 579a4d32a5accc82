"""`vow agent` as the server of resources, against real nodes and databases."""
