"""Copiers on librdkafka: two members of a group copy a topic in transactions, through whatever happens meanwhile.

Each input must be in the copy exactly once for those who read committed records. The inputs come for $SECONDS.
"""

import os
import sys
import threading
import time

import confluent_kafka
from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PARTITIONS = 6
COPIERS = 2
CHUNK = 500
SILENCE_SECONDS = 90
SETTINGS = {"bootstrap.servers": os.environ["BOOTSTRAP"], "log_level": 0}
COMMITTED = SETTINGS | {
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
    "isolation.level": "read_committed",
    "metadata.recovery.strategy": "none",  # see READER in ../python/confluent.py
}


class Copier(threading.Thread):
    """One member of the group. It restarts with the same transactional id after a fatal producer error."""

    def __init__(self, number: int, source: str, copy: str) -> None:
        super().__init__(daemon=True)
        self.source, self.copy, self.name = source, copy, f"{copy}-{number}"
        self.stop = threading.Event()
        self.committed = self.aborted = self.lives = 0

    def run(self) -> None:
        while not self.stop.is_set():
            self.lives += 1
            consumer = Consumer(COMMITTED | {"group.id": self.copy, "session.timeout.ms": 10000})
            consumer.subscribe([self.source])
            try:
                self.live(consumer)
            except KafkaException as err:
                print(f"{self.name} restarts: {err}", flush=True)
            consumer.close()

    def live(self, consumer: Consumer) -> None:
        producer = Producer(SETTINGS | {"transactional.id": self.name, "transaction.timeout.ms": 20000, "linger.ms": 5})
        again(lambda: producer.init_transactions(30))
        while not self.stop.is_set():
            rows = [m for m in consumer.consume(CHUNK, 0.2) if usable(m)]
            if not rows:
                continue
            producer.begin_transaction()
            try:
                self.transform(producer, consumer, rows)
                self.committed += 1
            except KafkaException as err:
                if not err.args[0].txn_requires_abort():
                    raise
                print(f"{self.name} aborts: {err}", flush=True)
                again(lambda: producer.abort_transaction(30))
                self.aborted += 1
                rewind(consumer)

    def transform(self, producer: Producer, consumer: Consumer, rows: list[Message]) -> None:
        following = {}
        for m in rows:
            producer.produce(self.copy, m.value(), m.key())
            following[m.partition()] = m.offset() + 1
        offsets = [TopicPartition(self.source, p, offset) for p, offset in following.items()]
        again(lambda: producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 30))
        again(lambda: producer.commit_transaction(30))


def again(call) -> None:
    """Repeat a call as long as librdkafka says that this is right."""
    while True:
        try:
            call()
            return
        except KafkaException as err:
            if not err.args[0].retriable():
                raise


def usable(m: Message) -> bool:
    """Tell records from errors, of which only those count that do not pass."""
    err = m.error()
    if err and (err.fatal() or err.code() in (KafkaError.OFFSET_OUT_OF_RANGE, KafkaError._AUTO_OFFSET_RESET)):
        raise KafkaException(err)
    return not err


def rewind(consumer: Consumer) -> None:
    """Go back to what the group has committed."""
    mine = consumer.assignment()
    if not mine:
        return
    while True:
        try:
            committed = consumer.committed(mine, 30)
            break
        except KafkaException as err:
            print(f"committed offsets: {err}", flush=True)
    for tp in committed:
        try:
            consumer.seek(TopicPartition(tp.topic, tp.partition, max(tp.offset, 0)))
        except KafkaException as err:  # the partition was taken away just now
            print(f"seek {tp}: {err}", flush=True)


def write(topic: str, seconds: float) -> int:
    """Write inputs for a time, and return how many are acknowledged. They are numbered from 0."""
    producer = Producer(SETTINGS | {"enable.idempotence": True, "linger.ms": 5, "delivery.timeout.ms": 120000})
    failures: list[KafkaError] = []
    count, end = 0, time.monotonic() + seconds
    while time.monotonic() < end:
        for _ in range(100):
            key = str(count).encode()
            producer.produce(topic, key, key, count % PARTITIONS, on_delivery=lambda err, _m: err and failures.append(err))
            count += 1
        producer.poll(0.02)
    left = producer.flush(120)
    if failures or left:
        raise SystemExit(f"inputs: {left} left, errors {failures[:3]}")
    return count


def read(topic: str, count: int) -> list[int]:
    """Read committed records until each number below count was seen, plus any that follow immediately."""
    reader = Consumer(COMMITTED | {"group.id": "none"})
    reader.assign([TopicPartition(topic, p, 0) for p in range(PARTITIONS)])
    seen, missing, last = [0] * count, count, time.monotonic()
    quiet = 0
    while missing or quiet < 3:
        rows = [m for m in reader.consume(CHUNK, 1) if usable(m)]
        quiet = 0 if rows else quiet + 1
        for m in rows:
            number = int(m.value())
            missing -= seen[number] == 0
            seen[number] += 1
            last = time.monotonic()
        if missing and time.monotonic() - last > SILENCE_SECONDS:
            break
    reader.close()
    return seen


def main() -> None:
    began = time.monotonic()
    name = f"librdkafka copier {confluent_kafka.libversion()[0]}"
    source = f"exactly-once-{os.getpid()}-{int(time.time())}"
    copy = source + "-copy"
    factor = int(os.environ.get("FACTOR", "1"))
    admin = AdminClient(SETTINGS)
    created = admin.create_topics([NewTopic(t, PARTITIONS, factor) for t in (source, copy)])
    for done in created.values():
        done.result(120)
    copiers = [Copier(n, source, copy) for n in range(COPIERS)]
    for c in copiers:
        c.start()
    count = write(source, float(os.environ.get("SECONDS_OF_INPUT", "20")))
    seen = read(copy, count)
    for c in copiers:
        c.stop.set()
    for c in copiers:
        c.join(60)
    lost, double = seen.count(0), sum(n > 1 for n in seen)
    done = f"{count} inputs, {sum(c.committed for c in copiers)} transactions, {sum(c.aborted for c in copiers)} aborted, {sum(c.lives for c in copiers)} lives"
    if lost or double:
        sys.exit(f"{name}: FAILED {lost} lost, {double} double; {done}")
    print(f"{name}: ok, {done}, {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    main()
