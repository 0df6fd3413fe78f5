"""The checklist every Python client runs: the same steps, client by client.

A client module supplies an adapter with the methods called below; this module
decides what is done and what must be seen. The first difference ends the
program with one sentence on stderr and exit code 1.
"""

import os
import subprocess
import sys
import threading
import time
import traceback

PARTITIONS = 3
RECORDS = 200
SURVIVE = 6000
STEP_SECONDS = 60


class CheckFailed(Exception):
    """A step did not show what it must show; the text is the sentence."""


def bootstrap():
    """Addresses of the brokers under test, separated by commas."""
    return os.environ["BOOTSTRAP"]


def secured() -> dict[str, str]:
    """How to reach brokers that ask who it is, by librdkafka's names; empty for open ones."""
    name = os.environ.get("SECURED")
    if not name:
        return {}
    with open(name + ".librdkafka.properties", encoding="utf-8") as file:
        settings = dict(line.strip().split("=", 1) for line in file if "=" in line)
    settings.pop("bootstrap.servers", None)
    return settings


def factor():
    """Replication factor of the topics."""
    return int(os.environ.get("FACTOR", "1"))


def survive(adapter, topic):
    """Produce and read while $FAULT kills one broker after the other: everything acknowledged comes back, once and in order."""
    adapter.create(topic, PARTITIONS)
    want, got, errors = records("survive", SURVIVE), [], []

    def read():
        try:
            got.extend(adapter.consume(topic, PARTITIONS, len(want)))
        except Exception:  # reported by the main thread
            errors.append(traceback.format_exc())

    reader = threading.Thread(target=read, daemon=True)
    reader.start()
    adapter.produce_through(topic, want, lambda: subprocess.run(os.environ["FAULT"], shell=True, check=True))
    join(reader, "kill -9 of brokers: the reader")
    must(not errors, "\n".join(errors))
    compare("kill -9 of brokers", want, got)


def must(condition, sentence):
    """Fail with the sentence unless the condition holds."""
    if not condition:
        raise CheckFailed(sentence)


def join(thread: threading.Thread, who: str) -> None:
    """Wait for a thread. The call in which it hangs tells whether it waits for a broker or for its own library."""
    thread.join(STEP_SECONDS)
    frame = sys._current_frames().get(thread.ident or 0)
    if thread.is_alive() and frame:
        at = traceback.extract_stack(frame)[-1]
        raise CheckFailed(f"{who} does not end: it is in {at.line} ({os.path.basename(at.filename)}:{at.lineno})")


def records(tag, count=RECORDS):
    """What is produced: (partition, key, value) in produce order."""
    return [
        (i % PARTITIONS, b"k-%d" % i, b"%s-%06d-" % (tag.encode(), i) + b"x" * 64)
        for i in range(count)
    ]


def stored(topic, count):
    """The batches of the topic have the codecs and producer ids that their records name."""
    done = subprocess.run(
        [os.environ["GOCLIENTS"], "topic", "stored", topic, str(count)], stderr=subprocess.PIPE, text=True, check=False
    )
    must(done.returncode == 0, f"stored as sent: {done.stderr.strip()}")


def by_partition(rows):
    """Group (partition, key, value) rows by partition, order kept."""
    out = {p: [] for p in range(PARTITIONS)}
    for partition, key, value in rows:
        out[partition].append((key, value))
    return out


def compare(step, want, got):
    """Content and order per partition must be equal."""
    want, got = by_partition(want), by_partition(got)
    for p in range(PARTITIONS):
        must(
            len(want[p]) == len(got[p]),
            f"{step}: partition {p} has {len(got[p])} records, {len(want[p])} were produced",
        )
        for at, (a, b) in enumerate(zip(want[p], got[p])):
            must(a == b, f"{step}: partition {p}, record {at} is {b!r}, {a!r} was produced")


def two_members(adapter, topic, group, want):
    """Two members: the second joins after the first owns everything; both read what follows."""
    lock = threading.Lock()
    seen, owned, errors = [[], []], [set(), set()], []
    stop = threading.Event()
    members = [None, None]

    def loop(i):
        try:
            member = adapter.member(topic, group, "earliest")
            members[i] = member
            try:
                while not stop.is_set():
                    rows = member.poll(0.2)
                    with lock:
                        owned[i] = set(member.assignment())
                        seen[i].extend(rows)
                member.commit()
            finally:
                member.close()
        except Exception:  # reported by the main thread
            errors.append(f"member {i}: {traceback.format_exc()}")

    def until(what, condition):
        deadline = time.monotonic() + STEP_SECONDS
        while True:
            with lock:
                if condition():
                    return
            must(not errors, "\n".join(errors))
            with lock:
                state = f"owned {owned}, {[len(s) for s in seen]} records seen"
            must(time.monotonic() < deadline, f"group: timed out until {what}: {state}")
            time.sleep(0.02)

    threads = [threading.Thread(target=loop, args=(i,), daemon=True) for i in range(2)]
    all_partitions = set(range(PARTITIONS))
    threads[0].start()
    until("the first member owns every partition", lambda: owned[0] == all_partitions)
    threads[1].start()
    until(
        "both members own a share",
        lambda: owned[0] and owned[1] and not owned[0] & owned[1] and owned[0] | owned[1] == all_partitions,
    )
    shared = records("shared", 60)
    want += shared
    adapter.produce(topic, shared, codec="none", idempotent=False)
    until("all records are seen", lambda: len(set(seen[0] + seen[1])) >= len(want))
    until("both members saw records", lambda: all(set(s) & set(shared) for s in seen))
    stop.set()
    for t in threads:
        join(t, "group: a member")
    must(not errors, "\n".join(errors))
    must(set(seen[0] + seen[1]) == set(want), "group: the members saw records that were never produced")


def copied(adapter, topic, to, want):
    """What is copied in transactions, of which some are aborted, is there once."""
    adapter.create(to, PARTITIONS)
    seen = sorted(adapter.copy(topic, to, PARTITIONS, len(want)))
    must(seen == sorted(value for _, _, value in want), f"copy: {len(set(seen))} of {len(want)} records, {len(seen)} with repetitions")
    adapter.delete(to)


def resume(adapter, topic, group, more):
    """A later member of the group sees what came after the commit, once."""
    member = adapter.member(topic, group, "earliest")
    got, deadline = [], time.monotonic() + STEP_SECONDS
    while len(got) < len(more):
        got += member.poll(0.2)
        must(time.monotonic() < deadline, f"resume: {len(got)} of {len(more)} records after the commit")
    got += member.poll(0.3)
    compare("resume from the commit", more, got)
    member.commit()
    member.close()


def run(adapter):
    """The whole checklist."""
    tag = f"{adapter.name}-{os.getpid()}-{int(time.time())}"
    topic, group = f"ci-{tag}", f"ci-group-{tag}"
    want = []
    step("create", lambda: adapter.create(topic, PARTITIONS))
    for codec in adapter.codecs:
        for idempotent in [False, True] if adapter.idempotent else [False]:
            name = f"{codec} idempotent" if idempotent else codec
            rows = records(name.replace(" ", "-"))
            step(
                f"produce {name}",
                lambda c=codec, r=rows, i=idempotent: adapter.produce(topic, r, codec=c, idempotent=i),
            )
            want += rows
    step("stored as sent", lambda: stored(topic, len(want)))
    step("consume from the start", lambda: compare("consume", want, adapter.consume(topic, PARTITIONS, len(want))))
    step("group of two members", lambda: two_members(adapter, topic, group, want))
    time.sleep(0.05)
    cut = int(time.time() * 1000)
    more = records("more", 30)
    step("produce after the commit", lambda: adapter.produce(topic, more, codec="none", idempotent=False))
    step("resume", lambda: resume(adapter, topic, group, more))
    per = len(by_partition(want)[0])
    for p in range(PARTITIONS):
        n = len(by_partition(want)[p])
        got = step("offsets for timestamp", lambda q=p: adapter.offset_for_time(topic, q, cut))
        must(got == n, f"seek by timestamp: partition {p} answered offset {got}, {n} is right")
    must(per > 0, "nothing was produced")
    got = step("seek by timestamp", lambda: adapter.consume_from_time(topic, PARTITIONS, cut, len(more)))
    compare("seek by timestamp", more, got)
    if hasattr(adapter, "copy"):
        step("copy in transactions", lambda: copied(adapter, topic, topic + "-copy", want + more))
    if os.environ.get("FAULT") and hasattr(adapter, "produce_through"):
        step("kill -9 of brokers", lambda: survive(adapter, topic + "-survive"))
    step("delete", lambda: adapter.delete(topic))
    deadline = time.monotonic() + STEP_SECONDS
    while topic in adapter.topics():
        must(time.monotonic() < deadline, "delete: the topic is still listed")
        time.sleep(0.1)


def step(name, call):
    """Run one step; an exception names the step it came from."""
    started = time.monotonic()
    try:
        result = call()
    except CheckFailed:
        raise
    except Exception as err:
        traceback.print_exc()
        raise CheckFailed(f"{name}: {type(err).__name__}: {err}") from err
    print(f"  {name}: {time.monotonic() - started:.2f}s", flush=True)
    return result


def main(adapter):
    """Entry point of a client program."""
    started = time.monotonic()
    try:
        run(adapter)
    except CheckFailed as err:
        print(f"client {adapter.name} {adapter.version}: FAILED {err}", file=sys.stderr)
        sys.stdout.flush()
        os._exit(1)
    print(f"client {adapter.name} {adapter.version}: ok ({time.monotonic() - started:.1f}s)", flush=True)
    os._exit(0)
