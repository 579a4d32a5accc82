"""Django: the database backends vow.django.postgresql and vow.django.mysql, and the middleware.

Importing this package makes Django reject, in a transaction, the statements of all databases that have another
backend and lack the setting VOW_EXEMPT.
"""

from ._databases import DjangoDatabase, client, database

__all__ = ["DjangoDatabase", "client", "database"]
