"""The statements of each database, and the drivers that execute them."""
