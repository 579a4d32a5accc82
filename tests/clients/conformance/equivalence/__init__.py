"""Generated programs, under Vow and as one local transaction."""
