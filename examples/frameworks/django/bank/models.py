"""The tables of ../../schema.sql."""

from django.db import models


class Account(models.Model):
    id = models.BigIntegerField(primary_key=True)
    balance_cents = models.BigIntegerField()

    class Meta:
        db_table = "account"
        managed = False


class Entry(models.Model):
    transfer = models.CharField(max_length=40)
    account = models.ForeignKey(Account, models.PROTECT, db_constraint=False)
    amount_cents = models.BigIntegerField()

    class Meta:
        db_table = "entry"
        managed = False
