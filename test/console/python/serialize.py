"""Writes records with the serializers of confluent-kafka. Arguments: bootstrap, the URL of a schema registry.

Each topic gets one record with the schema id before the value, and one with the id in a header.
"""

import datetime
import decimal
import json
import struct
import sys
import uuid

from confluent_kafka import Producer
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
    prefix_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import DoubleSerializer, IntegerSerializer, MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2

bootstrap, url = sys.argv[1:]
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
}

# The compiled form of ORDER_PROTO in serializers.check.ts.
FILE = """
name: "order.proto" package: "shop" syntax: "proto3" dependency: "google/protobuf/timestamp.proto"
message_type { name: "First" }
message_type {
  name: "Order"
  nested_type {
    name: "Line"
    field { name: "id" number: 1 type: TYPE_SINT64 label: LABEL_OPTIONAL }
    field { name: "name" number: 2 type: TYPE_STRING label: LABEL_OPTIONAL }
    field { name: "sizes" number: 3 type: TYPE_UINT64 label: LABEL_REPEATED }
    field { name: "at" number: 4 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" label: LABEL_OPTIONAL }
  }
}
"""
pool = descriptor_pool.Default()
pool.Add(text_format.Parse(FILE, descriptor_pb2.FileDescriptorProto()))
Line = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order.Line"))
stamp = timestamp_pb2.Timestamp()
stamp.FromDatetime(AT)
line = Line(id=-(2**63), name="Zoë", sizes=[1, 2**64 - 1], at=stamp)

for id_serializer in (prefix_schema_id_serializer, header_schema_id_serializer):
    conf = {"schema.id.serializer": id_serializer, "subject.name.strategy.type": "TOPIC"}
    for topic, serializer, value in (
        ("avro", AvroSerializer(registry, avro_schema, conf=conf), avro_value),
        ("protobuf", ProtobufSerializer(Line, registry, conf), line),
        ("json", JSONSerializer('{"title":"T","type":"object"}', registry, conf=conf), {"id": 2**63 - 1, "name": "Zoë"}),
    ):
        headers = []
        data = serializer(value, SerializationContext(topic, MessageField.VALUE, headers))
        producer.produce(topic, key=struct.pack(">q", 42), value=data, headers=headers)

producer.produce("numbers", key=IntegerSerializer()(-7), value=DoubleSerializer()(0.1))
sys.exit(producer.flush(60))
