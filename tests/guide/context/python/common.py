"""Declarations that the Python fragments of all pages may use."""
import asyncio
import json
import os
import time
import uuid

import httpx

import vow
import vow.asgi
import vow.httpx
import vow.mysql
import vow.postgres
import vow.requests
import vow.sqlalchemy
import vow.sqlite
import vow.wsgi

client: vow.Client
