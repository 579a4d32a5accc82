"""Tests of `vow check endpoint`."""
