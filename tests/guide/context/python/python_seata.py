"""The application of docs/develop/python/seata.md."""
from typing import Any

from fastapi import Depends, FastAPI
from sqlalchemy.orm import Session

app: FastAPI
Charge: Any
Payment: Any
