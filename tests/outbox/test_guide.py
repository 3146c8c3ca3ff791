"""Runs the code of docs/guides/outbox.md."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from pgbouncer import PgBouncer

ROOT = Path(__file__).parents[2]
GUIDE = (ROOT / "docs/guides/outbox.md").read_text()
ORDERS = "CREATE TABLE orders (id integer PRIMARY KEY DEFERRABLE INITIALLY DEFERRED)"

# What a program has before each recipe. Its arguments are the URL and the id of the order.
PG = """import pg from 'pg';
const [client, id] = [new pg.Client(process.argv[1]), Number(process.argv[2])];
await client.connect();"""
PRISMA = """import { PrismaPg } from '@prisma/adapter-pg';
import { PrismaClient } from '@prisma/client';
const [prisma, id] = [new PrismaClient({ adapter: new PrismaPg(process.argv[1]) }), Number(process.argv[2])];"""
SQLALCHEMY = """import sys
from sqlalchemy import Column, Integer, cast, create_engine, func, select
from sqlalchemy.dialects.postgresql import JSONB
from sqlalchemy.orm import Session, declarative_base
class Order(declarative_base()):
    __tablename__ = "orders"
    id = Column(Integer, primary_key=True)
session, order_id = Session(create_engine(sys.argv[1].replace("postgres:", "postgresql+psycopg:"))), int(sys.argv[2])"""
DJANGO = """import json, sys, django, urllib.parse
from django.conf import settings
from django.db import connection, models, transaction
url, order_id = urllib.parse.urlparse(sys.argv[1]), int(sys.argv[2])
place = {"HOST": url.hostname, "PORT": url.port, "USER": url.username, "NAME": url.path[1:]}
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", **place}})
django.setup()
class Order(models.Model):
    class Meta:
        app_label, db_table = "shop", "orders"
"""


def block_under(title):
    return re.search(rf"^## {title}\n\n```\w+\n(.*?)^```", GUIDE, re.DOTALL | re.MULTILINE)[1]


def test_the_sql_of_the_guide(app):
    app.serve()
    app.sql(f"{ORDERS}; CREATE ROLE app; CREATE ROLE relay")
    for block in re.findall(r"```sql\n(.*?)```", GUIDE, re.DOTALL):
        app.sql(block)
    assert app.errors() == []
    assert [job["name"] for state in ("waiting", "delayed") for job in app.jobs("emails", state)] == ["receipt", "reminder"]
    assert (app.inputs("order-1"), len(app.events())) == ([("Order", [{"orderId": 1}]), ("paid", [{"cents": 4200}])], 1)


@pytest.mark.parametrize(
    ("title", "before"),
    [
        pytest.param("Node.js: pg", PG, marks=pytest.mark.nightly),
        pytest.param("Prisma", PRISMA, marks=pytest.mark.nightly),
        ("SQLAlchemy", SQLALCHEMY),
        ("Django", DJANGO),
    ],
)
def test_a_recipe_adds_its_job_only_if_the_commit_succeeds(app, title, before):
    app.serve()
    app.sql(ORDERS)
    source = f"{before}\n{block_under(title)}"
    if before in (PG, PRISMA):
        command, folder = ["node", "--input-type=module", "--eval", f"{source}process.exit();"], ROOT / "target/recipes"
    else:
        command, folder = [sys.executable, "-c", source], app.folder
    with PgBouncer(app.postgres.port) as pooler:
        runs = [subprocess.run([*command, pooler.url(app.database), n], cwd=folder, capture_output=True, text=True, check=False) for n in "112"]
    assert [run.returncode == 0 for run in runs] == [True, False, True], runs[0].stderr
    assert app.errors() == []
    assert [job["data"] for job in app.jobs("emails")] == [{"orderId": 1}, {"orderId": 2}]
