"""The application of docs/develop/python/databases.md."""
from contextvars import ContextVar
from typing import Annotated, Any

import httpx
from django.db.models import Sum
from fastapi import FastAPI, Header
from sqlalchemy import event, func
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

import vow.django
import vow.sqlalchemy

app: FastAPI
payments: httpx.Client
engine: Any
orders = billing = vow.sqlalchemy.enlist(vow.Client(), "orders", engine)
TENANT: ContextVar[str]
Charge: Any
Invoice: Any
Order: Any
OrderPlaced: Any
