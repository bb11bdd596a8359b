"""Writes or reads records with the serializers of confluent-kafka. Its input is a Job of clients.check.ts."""

import base64
import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
    prefix_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

job = json.load(sys.stdin)
login = {"basic.auth.user.info": "{username}:{password}".format(**job["login"])} if "login" in job else {}
registry = SchemaRegistryClient({"url": job["url"], **login})
pool = descriptor_pool.Default()
for file in descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(job["descriptors"])).file:
    pool.Add(file)


def message_class(kind):
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop." + kind["message"]))


def write(producer, record):
    kind, value = record["kind"], record["value"]
    conf = {"schema.id.serializer": header_schema_id_serializer if record["inHeader"] else prefix_schema_id_serializer}
    if kind["type"] == "PROTOBUF":
        serializer = ProtobufSerializer(message_class(kind), registry, conf)
        value = json_format.ParseDict(value, message_class(kind)())
    else:
        name = kind["reference"]
        money = Schema(kind["money"], kind["type"])
        registry.register_schema(name, money)
        references = [SchemaReference(name, name, registry.lookup_schema(name, money).version)]
        schema = Schema(kind["order"], kind["type"], references)
        if kind["type"] == "AVRO":
            serializer = AvroSerializer(registry, schema, conf=conf)
        else:
            serializer = JSONSerializer(schema, registry, conf=conf)
    headers = []
    data = serializer(value, SerializationContext(record["topic"], MessageField.VALUE, headers))
    producer.produce(record["topic"], value=data, headers=headers)
    assert producer.flush(60) == 0
    return "written"


def read(consumer, record):
    kind = record["kind"]
    consumer.assign([TopicPartition(record["topic"], 0, 0)])
    message = consumer.poll(60)
    context = SerializationContext(record["topic"], MessageField.VALUE, message.headers())
    if kind["type"] == "AVRO":
        return AvroDeserializer(registry)(message.value(), context)
    if kind["type"] == "JSON":
        return JSONDeserializer(None, schema_registry_client=registry)(message.value(), context)
    deserializer = ProtobufDeserializer(message_class(kind), schema_registry_client=registry)
    return json_format.MessageToDict(deserializer(message.value(), context))


if job["action"] == "write":
    action, client = write, Producer(job["librdkafka"])
else:
    settings = {"group.id": "readers", "enable.auto.commit": False, "fetch.wait.max.ms": 10}
    action, client = read, Consumer({**job["librdkafka"], **settings})
for each in job["records"]:
    try:
        print(json.dumps(action(client, each)))
    except Exception as error:
        print(json.dumps({"error": repr(error)}))
