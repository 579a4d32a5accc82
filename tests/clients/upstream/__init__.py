"""The test suites of other projects, with Vow underneath."""
