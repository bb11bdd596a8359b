"""Writes records with the serializers of confluent-kafka. Arguments: bootstrap, the URL of a schema registry.

Each topic gets one record with the schema id before the value, and one with the id in a header. With the third argument
"read", it writes nothing. It prints for each topic whether the deserializer gets the same value from the third record.
"""

import datetime
import decimal
import json
import struct
import sys
import uuid

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
    prefix_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.confluent.type.decimal_utils import to_proto_decimal
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import DoubleSerializer, IntegerSerializer, MessageField, SerializationContext
from google.protobuf import any_pb2, struct_pb2  # noqa: F401  They put their files into the pool.
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2
from google.type import money_pb2

bootstrap, url = sys.argv[1:3]
registry = SchemaRegistryClient({"url": url, "basic.auth.user.info": "ann:secret"})
producer = Producer({"bootstrap.servers": bootstrap})
AT = datetime.datetime(2026, 1, 31, 8, 0, 0, 123456, tzinfo=datetime.timezone.utc)

MONEY = {
    "type": "record",
    "name": "shop.Money",
    "fields": [{"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 24, "scale": 2}}],
}
ORDER = {
    "type": "record",
    "name": "shop.Order",
    "fields": [
        {"name": "id", "type": "long"},
        {"name": "name", "type": ["null", "string"]},
        {"name": "price", "type": "shop.Money"},
        {"name": "at", "type": {"type": "long", "logicalType": "timestamp-micros"}},
        {"name": "day", "type": {"type": "int", "logicalType": "date"}},
        {"name": "ref", "type": {"type": "string", "logicalType": "uuid"}},
        {"name": "event", "type": [{"type": "record", "name": name, "fields": []} for name in ("Paid", "Refunded")]},
    ],
}
registry.register_schema("money", Schema(json.dumps(MONEY), "AVRO"))
avro_schema = Schema(json.dumps(ORDER), "AVRO", [SchemaReference("shop.Money", "money", 1)])
avro_value = {
    "id": 2**63 - 1,
    "name": "Zoë",
    "price": {"amount": decimal.Decimal("-12345678901234567890.05")},
    "at": AT,
    "day": AT.date(),
    "ref": uuid.UUID(int=1),
    "event": ("shop.Refunded", {}),
}

# The compiled form of ORDER_PROTO in serializers.check.ts.
FILE = """
name: "order.proto" package: "shop" syntax: "proto3" dependency: "google/protobuf/timestamp.proto"
dependency: ["google/protobuf/any.proto", "google/protobuf/struct.proto", "google/type/money.proto"]
dependency: "confluent/type/decimal.proto"
message_type { name: "First" }
message_type {
  name: "Order"
  nested_type {
    name: "Line"
    field { name: "id" number: 1 type: TYPE_SINT64 label: LABEL_OPTIONAL }
    field { name: "name" number: 2 type: TYPE_STRING label: LABEL_OPTIONAL }
    field { name: "sizes" number: 3 type: TYPE_UINT64 label: LABEL_REPEATED }
    field { name: "at" number: 4 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" label: LABEL_OPTIONAL }
    field { name: "tax" number: 5 type: TYPE_MESSAGE type_name: ".confluent.type.Decimal" label: LABEL_OPTIONAL }
    field { name: "more" number: 6 type: TYPE_MESSAGE type_name: ".google.protobuf.Struct" label: LABEL_OPTIONAL }
    field { name: "any" number: 7 type: TYPE_MESSAGE type_name: ".google.protobuf.Any" label: LABEL_OPTIONAL }
  }
}
"""
pool = descriptor_pool.Default()
pool.Add(text_format.Parse(FILE, descriptor_pb2.FileDescriptorProto()))
Line = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order.Line"))
stamp = timestamp_pb2.Timestamp()
stamp.FromDatetime(AT)
line = Line(id=-(2**63), name="Zoë", sizes=[1, 2**64 - 1], at=stamp, tax=to_proto_decimal(decimal.Decimal("-5.50")))
line.more.update({"a": [None, 1.5, "x"]})
line.any.Pack(money_pb2.Money(currency_code="EUR", units=3))
JSON_VALUE = {"id": 2**63 - 1, "name": "Zoë"}

if sys.argv[3:] == ["read"]:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "reader", "enable.auto.commit": False})
    conf = {"subject.name.strategy.type": "TOPIC"}
    for topic, deserializer in (
        ("avro", AvroDeserializer(registry, conf=conf, return_record_name=True)),
        ("protobuf", ProtobufDeserializer(Line, conf)),
        ("json", JSONDeserializer(None, schema_registry_client=registry, conf=conf)),
    ):
        consumer.assign([TopicPartition(topic, 0, 0)])
        first, _, third = (consumer.poll(60).value() for _ in range(3))
        context = SerializationContext(topic, MessageField.VALUE)
        print(topic, deserializer(third, context) == deserializer(first, context))
    sys.exit(0)

for id_serializer in (prefix_schema_id_serializer, header_schema_id_serializer):
    conf = {"schema.id.serializer": id_serializer, "subject.name.strategy.type": "TOPIC"}
    for topic, serializer, value in (
        ("avro", AvroSerializer(registry, avro_schema, conf=conf), avro_value),
        ("protobuf", ProtobufSerializer(Line, registry, conf), line),
        ("json", JSONSerializer('{"title":"T","type":"object"}', registry, conf=conf), JSON_VALUE),
    ):
        headers = []
        data = serializer(value, SerializationContext(topic, MessageField.VALUE, headers))
        producer.produce(topic, key=struct.pack(">q", 42), value=data, headers=headers)

producer.produce("numbers", key=IntegerSerializer()(-7), value=DoubleSerializer()(0.1))
sys.exit(producer.flush(60))
