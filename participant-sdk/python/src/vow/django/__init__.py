"""Django: the database backends vow.django.postgresql and vow.django.mysql, the middleware, and snapshots.

Importing this package makes Django reject, in a transaction, the statements of all databases that have another
backend and lack the setting VOW_EXEMPT.
"""

from ._databases import DjangoDatabase, client, database
from ._snapshots import Reader

__all__ = ["DjangoDatabase", "Reader", "client", "database"]
