"""Django's MySQL backend, with connections that join Vow's transactions."""

from django.db.backends.mysql import base, creation

from ...adapter import Loan
from .._backend import Creation, Wrapper


class DatabaseCreation(Creation, creation.DatabaseCreation):  # type: ignore[misc]
    pass


class DatabaseWrapper(Wrapper, base.DatabaseWrapper):  # type: ignore[misc]
    creation_class = DatabaseCreation
    vow_driver = base.Database.__name__.lower()  # PyMySQL can replace MySQLdb

    def lend(self) -> Loan:
        loan = super().lend()
        loan.isolation = self.isolation_level  # of OPTIONS
        return loan
