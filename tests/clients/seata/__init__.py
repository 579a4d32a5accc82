"""Tests of unchanged Seata clients."""
