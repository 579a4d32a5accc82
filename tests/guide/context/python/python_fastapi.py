"""The application of docs/develop/python/fastapi.md."""
from typing import Any

from fastapi import Depends, FastAPI, HTTPException, Response
from sqlalchemy.orm import Session

app: FastAPI
session: Session
price_cache: dict[str, int]
Account: Any
Charge: Any
NewOrder: Any
Order: Any
