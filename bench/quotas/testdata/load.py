"""Runs the modes of quotas_test.go with librdkafka. Usage: load.py BOOTSTRAP MODE..."""
import itertools
import os
import sys
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition


def fetch(name, config, again):
    consumer = Consumer({**config, "group.id": name, "enable.auto.commit": False})
    consumer.assign([TopicPartition("source", 0, 0)])
    while True:
        n = sum(not m.error() for m in consumer.consume(1000, 0.1))
        if n:
            os.write(1, f"{name} {n}\n".encode())
            if again:
                return consumer.close()


def produce(name, config, again):
    records = range(64) if again else itertools.count()
    if "acks0" in name:
        config["acks"] = 0
    if "debt" in name:
        config.update({"enable.idempotence": True, "batch.size": 500_000, "linger.ms": 1000})
        records = range(360)
    producer = Producer({**config, "queue.buffering.max.messages": 1000})
    for i in records:
        while len(producer) >= 1000:
            producer.poll(0.05)
        producer.produce(name, str(i).ljust(4096))
    producer.flush()


def run(mode):
    name, again = "librdkafka-" + mode, mode.endswith("reconnect")
    while True:
        (fetch if "fetch" in mode else produce)(name, {"bootstrap.servers": sys.argv[1], "client.id": name, "log_level": 2}, again)
        if not again:
            return
        time.sleep(0.1)


for arg in sys.argv[2:]:
    threading.Thread(target=run, args=(arg,)).start()
