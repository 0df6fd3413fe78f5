"""Java and librdkafka consumers of both protocols in one group, which changes its protocol in both
directions while records arrive. No partition may have two owners, and no record may be skipped.

Usage: mixed_group.py CLASSPATH

It runs one round, or as many as begin within $MIXED_SECONDS.

Members.java takes the commands "start NAME PROTOCOL" and "stop NAME". All members write events to
one pipe: "assign NAME PARTITION", "revoke NAME PARTITION", "read NAME PARTITION OFFSET",
"error NAME TEXT" and "closed NAME". A member reports a revocation before it confirms it to the
coordinator, so the pipe has it before the next owner's assignment.
"""

import os
import subprocess
import sys
import threading
import time

import confluent_kafka
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

# Without metadata.recovery.strategy, librdkafka can deadlock: see confluent.py.
CONNECTION = {"bootstrap.servers": os.environ["BOOTSTRAP"], "metadata.recovery.strategy": "none"}
NAME = f"mixed-{os.getpid()}"  # of the topic and the group
PARTITIONS = 12
SECONDS_MIN = int(os.environ.get("MIXED_SECONDS", 0))
# Each step starts or stops a member and names the type that the group then has.
ROUND = [
    ("start", "java-consumer", "CONSUMER"),
    ("start", "rdkafka-consumer", "CONSUMER"),
    ("stop", "rdkafka-classic", "CONSUMER"),
    ("start", "rdkafka-classic", "CONSUMER"),
    ("stop", "java-classic", "CONSUMER"),
    ("start", "java-classic", "CONSUMER"),
    ("stop", "java-consumer", "CONSUMER"),
    ("stop", "rdkafka-consumer", "CLASSIC"),
]

events, sink = os.pipe()
admin = AdminClient(CONNECTION)
running, closed, acked, read, owners, readers, errors = set(), set(), set(), [], {}, set(), []


def fail(why):
    print(f"client mixed-group: FAILED {why}; owners {owners}", flush=True)
    os._exit(1)  # the JVM exits when its stdin closes


def follow():
    for line in os.fdopen(events):
        kind, name, *rest = line.split()
        if kind != "read":
            print(time.strftime("%X"), line, end="")
        if kind == "closed":
            closed.add(name)
        elif kind == "error":
            errors.append(line.strip())
        elif owners.get(partition := int(rest[0]), name) != name or kind == "read" and partition not in owners:
            errors.append(f"{line.strip()}, but the owner is {owners.get(partition)}")
        elif kind == "assign":
            owners[partition] = name
        elif kind == "revoke":
            owners.pop(partition, None)
        else:
            read.append((partition, int(rest[1])))
            readers.add(name)


def consume(name, protocol):
    def report(kind, text=""):
        os.write(sink, f"{kind} {name} {text}\n".encode())

    def reporter(kind):
        return lambda _, partitions: [report(kind, p.partition) for p in partitions]

    settings = {"group.id": NAME, "client.id": name, "group.protocol": protocol, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 500}
    if protocol == "classic":
        settings |= {"session.timeout.ms": 15000, "heartbeat.interval.ms": 500}
    consumer = Consumer(CONNECTION | settings)
    consumer.subscribe([NAME], on_assign=reporter("assign"), on_revoke=reporter("revoke"))
    while name in running:
        if (m := consumer.poll(0.1)) is None:
            continue
        if m.error():
            report("error", m.error())
        else:
            report("read", f"{m.partition()} {m.offset()}")
    consumer.close()
    report("closed")


def produce(stop):
    def done(error, m):
        errors.append(f"produce: {error}") if error else acked.add((m.partition(), m.offset()))

    producer = Producer(CONNECTION | {"enable.idempotence": True})
    while not stop.wait(0.1):
        for partition in range(PARTITIONS):
            producer.produce(NAME, b"record", partition=partition, on_delivery=done)
        producer.poll(0)
    if producer.flush(60):
        errors.append("records were not acknowledged")


def until(what, condition):
    deadline = time.monotonic() + 90
    while not errors:
        try:
            if condition():
                return
        except KafkaException as e:
            print(what, e)
        if time.monotonic() > deadline:
            fail(f"timed out: {what}")
        time.sleep(0.1)
    fail(errors[0])


def step(command, name, group_type):
    library, protocol = name.split("-")
    print(time.strftime("%X"), command, name)
    closed.discard(name)
    running.add(name) if command == "start" else running.remove(name)
    if library == "java":
        print(command, name, protocol, file=java.stdin, flush=True)
    elif command == "start":
        threading.Thread(target=consume, args=(name, protocol), daemon=True).start()
    until(f"{name} closes", lambda: command == "start" or name in closed)
    until(f"{running} share all partitions", lambda: len(owners) == PARTITIONS and set(owners.copy().values()) == running)
    readers.clear()
    until(f"{running} read", lambda: readers >= running)
    until(f"the group has type {group_type}", lambda: admin.describe_consumer_groups([NAME], request_timeout=5)[NAME].result().type.name == group_type)


begin = time.monotonic()
admin.create_topics([NewTopic(NAME, PARTITIONS, int(os.environ.get("FACTOR", 1)))])[NAME].result()
timers = {"consumer.session.timeout.ms": "15000", "consumer.heartbeat.interval.ms": "1000"}
entries = [ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET) for key, value in timers.items()]
for result in admin.incremental_alter_configs([ConfigResource(ResourceType.GROUP, NAME, incremental_configs=entries)]).values():
    result.result()
options = ["-Xmx256m", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
java = subprocess.Popen(["java", *options, "-cp", sys.argv[1], "Members", NAME], stdin=subprocess.PIPE, stdout=sink, text=True)
enough = threading.Event()
producing = threading.Thread(target=produce, args=(enough,))
producing.start()
threading.Thread(target=follow, daemon=True).start()

step("start", "java-classic", "CLASSIC")
step("start", "rdkafka-classic", "CLASSIC")
rounds = 0
while rounds == 0 or time.monotonic() - begin < SECONDS_MIN:
    for each in ROUND:
        step(*each)
    rounds += 1
enough.set()
producing.join()
until("every acknowledged record is read", lambda: acked <= set(read))
print(
    f"client mixed-group (Java, librdkafka {confluent_kafka.libversion()[0]}): ok ({time.monotonic() - begin:.1f}s)",
    f"{2 * rounds} protocol changes, {len(acked)} records, {len(read) - len(set(read))} read again",
    flush=True,
)
java.stdin.close()
java.wait()
os._exit(0)  # the classic members still run
