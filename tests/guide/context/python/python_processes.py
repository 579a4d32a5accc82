"""The application of docs/develop/python/processes.md."""
import contextlib
from typing import Any

import httpx
from alembic import context
from fastapi import FastAPI

import vow.django

hotels: httpx.AsyncClient
mailer: Any
