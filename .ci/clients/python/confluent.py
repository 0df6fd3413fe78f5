"""confluent-kafka (librdkafka) against the broker."""

import time

import confluent_kafka
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

import checklist

CONNECTION = {"bootstrap.servers": checklist.bootstrap(), **checklist.secured()}
# A consumer that has lost all brokers bootstraps again, and its threads can then deadlock:
# github.com/confluentinc/librdkafka/issues/5476. Nodes that are killed in turn are lost together
# for who is still backing off from the first ones.
READER = CONNECTION | {"group.id": "none", "enable.auto.commit": False, "metadata.recovery.strategy": "none"}


class Member:
    """One consumer of a group."""

    def __init__(self, topic, group, reset):
        self.consumer = Consumer(
            {
                **CONNECTION,
                "group.id": group,
                "auto.offset.reset": reset,
                "enable.auto.commit": False,
                "session.timeout.ms": 10000,
                "heartbeat.interval.ms": 500,
            }
        )
        self.consumer.subscribe([topic], on_revoke=self._revoked)

    def _revoked(self, _consumer, _partitions):
        self.commit()

    def poll(self, seconds):
        rows = []
        for m in self.consumer.consume(500, seconds):
            if m.error():
                raise confluent_kafka.KafkaException(m.error())
            rows.append((m.partition(), m.key(), m.value()))
        return rows

    def assignment(self):
        return [tp.partition for tp in self.consumer.assignment()]

    def commit(self):
        try:
            self.consumer.commit(asynchronous=False)
        except confluent_kafka.KafkaException as err:
            if err.args[0].code() != confluent_kafka.KafkaError._NO_OFFSET:
                raise  # nothing read since the last commit is no failure

    def close(self):
        self.consumer.close()


class Adapter:
    """The checklist's view of confluent-kafka."""

    name = "confluent-kafka"
    version = f"{confluent_kafka.version()} (librdkafka {confluent_kafka.libversion()[0]})".replace("('", "").replace("',", "")
    codecs = ["none", "gzip", "snappy", "lz4", "zstd"]
    idempotent = True

    def __init__(self):
        self.admin = AdminClient({**CONNECTION})

    def create(self, topic, partitions):
        self.admin.create_topics([NewTopic(topic, partitions, checklist.factor())])[topic].result(30)

    def delete(self, topic):
        self.admin.delete_topics([topic])[topic].result(30)

    def topics(self):
        return set(self.admin.list_topics(timeout=30).topics)

    def produce(self, topic, rows, codec, idempotent):
        producer = Producer(
            {
                **CONNECTION,
                "compression.type": codec,
                "enable.idempotence": idempotent,
                "acks": "all",
                "linger.ms": 5,
            }
        )
        failures = []
        for partition, key, value in rows:
            producer.produce(
                topic, value, key, partition, on_delivery=lambda err, _m: err and failures.append(err)
            )
        left = producer.flush(30)
        checklist.must(not failures and not left, f"produce {codec}: {left} left, errors {failures[:3]}")

    def produce_through(self, topic, rows, fault):
        """Produce rows with one producer; the faults, four, come while records are on their way."""
        producer = Producer({**CONNECTION, "enable.idempotence": True, "acks": "all"})
        failures, eighth = [], len(rows) // 8
        for at, (partition, key, value) in enumerate(rows):
            producer.produce(topic, value, key, partition, on_delivery=lambda err, _m: err and failures.append(err))
            if at == 2 * eighth:
                left = producer.flush(30)
                checklist.must(not left, f"{left} records are not acknowledged before anything is broken")
            if at >= 4 * eighth and at % eighth == 0:
                fault()
        left = producer.flush(checklist.STEP_SECONDS)
        checklist.must(not failures and not left, f"kill -9 of brokers: {left} left, errors {failures[:3]}")

    def _read(self, starts, count):
        consumer = Consumer(READER)
        consumer.assign(starts)
        rows, deadline = [], time.monotonic() + checklist.STEP_SECONDS
        while len(rows) < count:
            got = consumer.consume(min(500, count - len(rows)), 1)
            checklist.must(time.monotonic() < deadline, f"consume: {len(rows)} of {count} records, then silence")
            for m in got:
                checklist.must(not m.error(), f"consume: {m.error()}")
                rows.append((m.partition(), m.key(), m.value()))
        for m in consumer.consume(10, 0.3):
            rows.append((m.partition(), m.key(), m.value()))
        consumer.close()
        return rows

    def consume(self, topic, partitions, count):
        return self._read([TopicPartition(topic, p, 0) for p in range(partitions)], count)

    def copy(self, topic, to, partitions, count):
        """Copy count records in transactions, with the group's offsets in them, and return the values of the copy."""
        settings = {
            **CONNECTION,
            "group.id": to,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
        }
        source = Consumer(settings)
        source.subscribe([topic])
        producer = Producer({**CONNECTION, "transactional.id": to, "linger.ms": 5})
        producer.init_transactions(30)
        done, turn, deadline = 0, 0, time.monotonic() + checklist.STEP_SECONDS
        while done < count:
            checklist.must(time.monotonic() < deadline, f"copy: {done} of {count} records, then silence")
            rows = source.consume(200, 0.5)
            if not rows:
                continue
            turn += 1
            producer.begin_transaction()
            for m in rows:
                checklist.must(not m.error(), f"copy: {m.error()}")
                producer.produce(to, m.value(), m.key())
            producer.send_offsets_to_transaction(source.position(source.assignment()), source.consumer_group_metadata(), 30)
            if turn % 3 == 0:
                producer.abort_transaction(30)
                first = {}
                for m in rows:
                    first.setdefault(m.partition(), m.offset())
                for p, offset in first.items():
                    source.seek(TopicPartition(topic, p, offset))
                continue
            producer.commit_transaction(30)
            done += len(rows)
        source.close()
        reader = Consumer(settings | {"group.id": "none"})
        reader.assign([TopicPartition(to, p, 0) for p in range(partitions)])
        values = []
        while len(values) < count:
            checklist.must(time.monotonic() < deadline, f"copy: {len(values)} of {count} records are there, then silence")
            values += [m.value() for m in reader.consume(500, 1)]
        values += [m.value() for m in reader.consume(500, 1)]
        reader.close()
        return values

    def _times(self, topic, partitions, ms):
        consumer = Consumer({**CONNECTION, "group.id": "none"})
        found = consumer.offsets_for_times([TopicPartition(topic, p, ms) for p in partitions], 30)
        consumer.close()
        return found

    def offset_for_time(self, topic, partition, ms):
        return self._times(topic, [partition], ms)[0].offset

    def consume_from_time(self, topic, partitions, ms, count):
        return self._read(self._times(topic, range(partitions), ms), count)

    def member(self, topic, group, reset):
        return Member(topic, group, reset)


if __name__ == "__main__":
    checklist.main(Adapter())
