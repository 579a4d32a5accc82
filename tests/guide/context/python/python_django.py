"""The application of docs/develop/python/django.md."""
from typing import Any

from django.db import transaction
from django.db.models import F
from django.http import HttpResponse

import vow.django

DATABASES: dict[str, dict[str, str]]
MIDDLEWARE: list[str]
Account: Any
Invoice: Any
Item: Any
Order: Any
