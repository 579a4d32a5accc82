from django.db import models


class Account(models.Model):
    id = models.IntegerField(primary_key=True)
    balance = models.IntegerField()


class Entry(models.Model):
    id = models.IntegerField(primary_key=True)
    account = models.ForeignKey(Account, models.CASCADE, related_name="entries")
