"""A database as the SDK sees it: its connections, its transactions and its tables."""
