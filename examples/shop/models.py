"""The tables. A customer, their orders and the orders' lines share the shard key, so one shard holds them all."""

from decimal import Decimal
from uuid import UUID

from sqlalchemy import BigInteger, ForeignKey, ForeignKeyConstraint, Numeric, String, Uuid
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, relationship


class Base(DeclarativeBase):
    # UUIDs are stored as CHAR(32), because on a cluster MariaDB's UUID type refuses some valid ones.
    type_annotation_map = {int: BigInteger, Decimal: Numeric(12, 2), str: String(100), UUID: Uuid(native_uuid=False)}


class Product(Base):
    __tablename__ = "product"

    sku: Mapped[str] = mapped_column(primary_key=True)
    name: Mapped[str]
    price: Mapped[Decimal]


class Customer(Base):
    __tablename__ = "customer"
    __table_args__ = {"mysql_partition_by": "KEY (id)"}

    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]


class Order(Base):
    __tablename__ = "customer_order"
    __table_args__ = {"mysql_partition_by": "KEY (customer_id)"}

    customer_id: Mapped[int] = mapped_column(ForeignKey("customer.id"), primary_key=True)
    id: Mapped[UUID] = mapped_column(primary_key=True)
    total: Mapped[Decimal]
    lines: Mapped[list[Line]] = relationship(lazy="selectin", order_by="Line.sku")


class Line(Base):
    __tablename__ = "order_line"
    __table_args__ = (
        ForeignKeyConstraint(["customer_id", "order_id"], ["customer_order.customer_id", "customer_order.id"]),
        {"mysql_partition_by": "KEY (customer_id)"},
    )

    customer_id: Mapped[int] = mapped_column(primary_key=True)
    order_id: Mapped[UUID] = mapped_column(primary_key=True)
    sku: Mapped[str] = mapped_column(primary_key=True)
    quantity: Mapped[int]
    price: Mapped[Decimal]
