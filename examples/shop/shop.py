"""A shop's HTTP API. Placing an order is idempotent, so a client can repeat it after any failure."""

import logging
import os
from contextlib import asynccontextmanager
from decimal import Decimal
from pathlib import Path
from typing import Annotated
from uuid import UUID

from fastapi import Body, FastAPI, HTTPException, Request
from fastapi.exceptions import RequestValidationError
from fastapi.responses import JSONResponse
from models import Base, Customer, Line, Order, Product
from pydantic import BaseModel, Field
from sqlalchemy import URL, create_engine, func, make_url, select
from sqlalchemy.dialects.mysql import insert
from sqlalchemy.exc import IntegrityError, OperationalError
from sqlalchemy.orm import sessionmaker
from sqlalchemy.schema import CreateTable

from fauna.settings import Settings

PRODUCTS = [
    {"sku": "pencil", "name": "Pencil HB", "price": Decimal("0.80")},
    {"sku": "notebook", "name": "Notebook A5", "price": Decimal("7.90")},
    {"sku": "lamp", "name": "Desk lamp", "price": Decimal("49.90")},
]

if url := os.environ.get("DATABASE_URL"):
    engine = create_engine(make_url(url).set(drivername="faunadb"), pool_pre_ping=True)
else:
    directory = URL.create("faunadb", database=str(Path(__file__).parent / "data"))
    engine = create_engine(directory, connect_args={"settings": Settings(shards=4)})
Session = sessionmaker(engine, expire_on_commit=False)


@asynccontextmanager
async def lifespan(app: FastAPI):
    with engine.begin() as connection:  # unlike create_all, this is safe while another shop starts
        for table in Base.metadata.sorted_tables:
            connection.execute(CreateTable(table, if_not_exists=True))
    with Session() as session:
        is_new = session.scalar(select(Product).limit(1)) is None
    if is_new:
        with engine.connect() as connection:  # the server repeats an autocommit statement that conflicts with another shop's
            connection.execution_options(isolation_level="AUTOCOMMIT")
            connection.execute(insert(Product).values(PRODUCTS).prefix_with("IGNORE"))
    yield
    engine.dispose()


app = FastAPI(title="Shop", lifespan=lifespan)


@app.exception_handler(OperationalError)
@app.exception_handler(IntegrityError)
def try_again(request: Request, problem: Exception) -> JSONResponse:
    """Answer a failover, or a conflict with a concurrent request. The client sends the request again."""
    logging.getLogger("shop").warning("%s: %s", request.url.path, problem.__cause__)
    return JSONResponse({"detail": "try again"}, 503, {"Retry-After": "1"})


@app.exception_handler(RequestValidationError)
def refuse(request: Request, problem: RequestValidationError) -> JSONResponse:
    """Answer invalid input without quoting it. FastAPI's own handler fails on a value that JSON cannot hold, such as NaN."""
    return JSONResponse({"detail": [{key: error[key] for key in ("type", "loc", "msg")} for error in problem.errors()]}, 422)


class NewCustomer(BaseModel):
    name: str = Field(min_length=1, max_length=100)


class LineOut(BaseModel):
    sku: str
    quantity: int
    price: Decimal


class OrderOut(BaseModel):
    id: UUID
    total: Decimal
    lines: list[LineOut]


CustomerId = Annotated[int, Field(ge=0, lt=2**63)]
Sku = Annotated[str, Field(max_length=100)]
Quantities = Annotated[dict[Sku, Annotated[int, Field(strict=True, ge=1, le=1000)]], Body(min_length=1, max_length=100)]


@app.get("/products", response_model=dict[str, Decimal])
def products():
    with Session() as session:
        return {product.sku: product.price for product in session.scalars(select(Product).order_by(Product.sku))}


@app.post("/customers", status_code=201)
def add_customer(given: NewCustomer) -> dict[str, int]:
    with Session.begin() as session:
        session.add(customer := Customer(name=given.name))
    return {"id": customer.id}


@app.put("/customers/{customer_id}/orders/{order_id}", response_model=OrderOut)
def place_order(customer_id: CustomerId, order_id: UUID, quantities: Quantities):
    """Place an order under an id that the client chooses. The transaction writes to one shard."""
    with Session.begin() as session:
        if order := session.get(Order, (customer_id, order_id)):
            if {line.sku: line.quantity for line in order.lines} != quantities:
                raise HTTPException(409, "another order has this id")
            return order
        if session.get(Customer, customer_id) is None:
            raise HTTPException(404, "no such customer")
        prices = {product.sku: product.price for product in session.scalars(select(Product).where(Product.sku.in_(quantities)))}
        if unknown := quantities.keys() - prices.keys():
            raise HTTPException(422, f"no such product: {min(unknown)}")
        lines = [Line(sku=sku, quantity=quantity, price=prices[sku]) for sku, quantity in sorted(quantities.items())]
        order = Order(customer_id=customer_id, id=order_id, lines=lines, total=sum(line.price * line.quantity for line in lines))
        session.add(order)
    return order


@app.get("/customers/{customer_id}/orders", response_model=list[OrderOut])
def orders(customer_id: CustomerId):
    """List a customer's orders, which one shard answers."""
    with Session() as session:
        if session.get(Customer, customer_id) is None:
            raise HTTPException(404, "no such customer")
        return session.scalars(select(Order).where(Order.customer_id == customer_id).order_by(Order.id)).all()


@app.get("/revenue", response_model=dict[str, Decimal])
def revenue():
    """Sum the revenue of each product over all shards."""
    with Session() as session:
        return dict(
            session.execute(select(Line.sku, func.sum(Line.price * Line.quantity)).group_by(Line.sku).order_by(Line.sku)).all()
        )
