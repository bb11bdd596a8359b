"""Prints the key and the value of a topic's only record as JSON, as the deserializers of confluent-kafka read them.

Arguments: bootstrap, the URL of a schema registry, and topics with the names avro, protobuf or json.
"""

import json
import sys

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, text_format

bootstrap, url, *topics = sys.argv[1:]
registry = SchemaRegistryClient({"url": url})
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "reader", "enable.auto.commit": False})
conf = {"subject.name.strategy.type": "TOPIC"}

# The compiled form of the Protobuf schema in jobs-records.check.ts.
FILE = """
name: "item.proto" package: "shop" syntax: "proto3"
message_type {
  name: "Item"
  field { name: "id" number: 1 type: TYPE_INT64 label: LABEL_OPTIONAL }
  field { name: "name" number: 2 type: TYPE_STRING label: LABEL_OPTIONAL }
}
"""
pool = descriptor_pool.Default()
pool.Add(text_format.Parse(FILE, descriptor_pb2.FileDescriptorProto()))
protobuf = ProtobufDeserializer(message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Item")), conf)
READERS = {
    "avro": AvroDeserializer(registry, conf=conf),
    "protobuf": lambda data, context: json_format.MessageToDict(protobuf(data, context)),
    "json": JSONDeserializer(None, schema_registry_client=registry, conf=conf),
}

for topic in topics:
    consumer.assign([TopicPartition(topic, 0, 0)])
    record = consumer.poll(60)
    parts = ((record.key(), MessageField.KEY), (record.value(), MessageField.VALUE))
    read = [READERS[topic](data, SerializationContext(topic, part)) for data, part in parts]
    print(json.dumps(read, default=str, ensure_ascii=False))
