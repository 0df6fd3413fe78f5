"""A librdkafka consumer. consumer.go describes the arguments. It stops when its input is closed."""
import os
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException

arg = dict(a.split("=", 1) for a in sys.argv[1:])
auto = arg["commit"] == "auto"
config = {
    "bootstrap.servers": arg["bootstrap"], "group.id": arg["group"], "client.id": arg["client"],
    "group.protocol": "consumer" if arg["protocol"] == "consumer" else "classic",
    "max.poll.interval.ms": int(arg["poll"]), "isolation.level": arg["isolation"],
    "auto.offset.reset": "earliest", "enable.auto.commit": auto, "fetch.wait.max.ms": 2000,
}
if arg["protocol"] != "consumer":
    config["session.timeout.ms"] = int(arg["session"])
    config["partition.assignment.strategy"] = "range" if arg["protocol"] == "eager" else "cooperative-sticky"
if arg["instance"]:
    config["group.instance.id"] = arg["instance"]
stopped = threading.Event()
threading.Thread(target=lambda: (sys.stdin.read(), stopped.set()), daemon=True).start()


def consume(consumer):
    consumer.subscribe([arg["topic"]])
    while not stopped.is_set():
        polled = consumer.consume(int(arg["batch"]), 1)
        records = [m for m in polled if not m.error()]
        for m in polled:
            if m.error():
                print(m.error(), file=sys.stderr)
                time.sleep(1)
                # librdkafka does not recover from an instance id that is still in use, or from a failed OffsetFetch.
                if m.error().fatal() or m.error().code() == KafkaError._FATAL or "committed offsets" in m.error().str():
                    return
        for m in records:
            if m.value() == b"crash":
                os._exit(1)
            if m.value() == b"fail":
                sys.exit(1)
            stopped.wait(3600 if m.value() == b"block" else int(arg["work"]) / 1000)
        if records and not auto:
            try:
                consumer.commit(asynchronous=False)
            except KafkaException as e:
                print(e, file=sys.stderr)
        if records and arg["renew"] == "true":
            return


while not stopped.is_set():
    c = Consumer(config)
    try:
        consume(c)
    finally:
        c.close()
