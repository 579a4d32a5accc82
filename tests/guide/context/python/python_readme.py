"""The application of docs/develop/python/README.md."""
from typing import Any

import httpx
from fastapi import Depends
from sqlalchemy.orm import Session

app: Any  # of FastAPI or Flask
NewOrder: Any
Order: Any
http: httpx.Client
payments: httpx.Client
