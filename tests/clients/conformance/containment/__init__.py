"""The failure of one party, which must not stop the others."""
