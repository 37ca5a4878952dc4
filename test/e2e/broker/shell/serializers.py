# SPDX-License-Identifier: Apache-2.0
"""serializers.py BOOTSTRAP REGISTRY TOPIC prefix|header

Writes records with Confluent's serializers, and prints the JSON that each stands for. It is a
program, because its packages must not replace those of other tests. It writes into its directory.
"""
import datetime
import decimal
import importlib
import json
import pathlib
import sys
import uuid

import confluent_kafka
from confluent_kafka import schema_registry as sr
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf import json_format
from grpc_tools import protoc

BIG = 2**63 - 1
PROTOS = {
    "place.proto": 'syntax = "proto3"; package geo; message Place { string city = 1; }',
    "shop.proto": """syntax = "proto3"; package shop;
        import "place.proto"; import "google/protobuf/timestamp.proto";
        import "google/protobuf/struct.proto"; import "google/type/money.proto";
        message Order {
            uint64 order_id = 1; geo.Place to = 2; google.protobuf.Timestamp at = 3;
            google.type.Money price = 4; google.protobuf.Struct more = 5;
            oneof pay { string card = 6; bytes token = 7; }
        }
        message Stock {
            map<string, int32> counts = 1;
            message Item { enum Size { S = 0; L = 1; } Size size = 1; repeated sint32 moves = 2; }
        }"""}


def avro(client, conf, has_references):
    place = {"type": "record", "name": "geo.Place", "fields": [{"name": "city", "type": "string"}]}
    client.register_schema("place", sr.Schema(json.dumps(place), "AVRO"))
    at = datetime.datetime(1969, 12, 31, 23, 59, 58, 123456, datetime.UTC)
    fields = {  # the type, the value, and its JSON
        "id": ("long", BIG, BIG),
        "to": (["null", "geo.Place" if has_references else place], {"city": "Köln"},
               {"city": "Köln"}),
        "at": ({"type": "long", "logicalType": "timestamp-micros"}, at,
               "1969-12-31T23:59:58.123456Z"),
        "day": ({"type": "int", "logicalType": "date"}, at.date(), "1969-12-31"),
        "time": ({"type": "int", "logicalType": "time-millis"}, at.time(), "23:59:58.123"),
        "sum": ({"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 2},
                decimal.Decimal(f"-{BIG}99.50"), f"-{BIG}99.50"),
        "uuid": ({"type": "string", "logicalType": "uuid"}, uuid.NAMESPACE_DNS,
                 str(uuid.NAMESPACE_DNS)),
        "rates": ({"type": "map", "values": {"type": "array", "items": "float"}},
                  {"a": [0.1, 2]}, {"a": [0.1, 2]})}
    order = {"type": "record", "name": "Order",
             "fields": [{"name": name, "type": f[0]} for name, f in fields.items()]}
    references = [sr.SchemaReference("geo.Place", "place", 1)] if has_references else []
    schema = sr.Schema(json.dumps(order), "AVRO", references)
    yield (AvroSerializer(client, schema, conf=conf), {name: f[1] for name, f in fields.items()},
           {name: f[2] for name, f in fields.items()})
    yield AvroSerializer(client, '"string"', conf=conf), "anna", "anna"
    yield AvroSerializer(client, '"bytes"', conf=conf), b"\0\xff", "AP8="


def protobuf(client, conf):
    for name, text in PROTOS.items():
        pathlib.Path(name).write_text(text, encoding="utf-8")
    tools = pathlib.Path(protoc.__file__).parent
    assert protoc.main(["protoc", "-I.", f"-I{tools}/_proto", f"-I{tools.parent}",
                        "--python_out=.", *PROTOS]) == 0
    sys.path.append(".")
    shop = importlib.import_module("shop_pb2")
    for kind, shown in (
            (shop.Order, {"order_id": str(2 * BIG), "to": {"city": "Köln"}, "token": "AP8=",
                          "at": "2024-02-29T01:02:03.500Z", "more": {"a": [1, None, "b"]},
                          "price": {"currency_code": "EUR", "units": "3", "nanos": 0}}),
            (shop.Stock, {"counts": {"a": -1}}),
            (shop.Stock.Item, {"size": "L", "moves": [-1, 2]})):
        yield ProtobufSerializer(kind, client, conf), json_format.ParseDict(shown, kind()), shown


def json_schema(client, conf):
    value = {"id": BIG, "note": 'a "b" c\\'}
    yield JSONSerializer('{"title": "t", "type": "object"}', client, conf=conf), value, value


def main(bootstrap, url, topic, place):
    client = sr.SchemaRegistryClient({"url": url})
    conf = {"schema.id.serializer": getattr(sr, f"{place}_schema_id_serializer"),
            "subject.name.strategy": sr.topic_subject_name_strategy}
    producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap})
    # Karapace 3 has neither GUIDs for headers nor references in Avro.
    cases = [*avro(client, conf, has_references=place == "header"), *protobuf(client, conf),
             *json_schema(client, conf)]
    for i, (serializer, value, shown) in enumerate(cases):
        context = SerializationContext(f"case-{i}", "value", [])
        producer.produce(topic, serializer(value, context), headers=context.headers)
        print(json.dumps(shown))
    assert producer.flush(60) == 0


if __name__ == "__main__":
    main(*sys.argv[1:])
