"""The state of a client in one process: its session, its branches in use, and the execution of commands."""
