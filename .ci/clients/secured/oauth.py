"""librdkafka's part of ./oauth, with its built-in OIDC client."""

import os
import time
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition, libversion

SHARED = Path(os.environ["SHARED"])
TOPIC = "ci-oauth-confluent-kafka"
CONNECTION = {
    "bootstrap.servers": os.environ["BOOTSTRAP"],
    "security.protocol": "SASL_SSL",
    "ssl.ca.location": os.environ["CA"],
    "sasl.mechanisms": "OAUTHBEARER",
}


def rejected(path):
    errors = []
    producer = Producer(CONNECTION | {"oauth_cb": lambda _: (path.read_text(), time.time() + 3600), "error_cb": errors.append})
    while not errors:
        producer.poll(0.05)
    assert errors[0].code() == KafkaError._AUTHENTICATION and "invalid_token" in errors[0].str(), (path.name, errors[0])


def traffic():
    errors = []
    settings = CONNECTION | {
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.token.endpoint.url": os.environ["TOKEN_URL"],
        "sasl.oauthbearer.client.id": "clients",
        "sasl.oauthbearer.client.secret": os.environ["CLIENT_SECRET"],
        "error_cb": errors.append,
    }
    producer = Producer(settings | {"enable.idempotence": True})
    consumer = Consumer(settings | {"group.id": "none", "enable.auto.commit": False})
    consumer.assign([TopicPartition(TOPIC, 0, 0)])
    count = 0
    while not (SHARED / "stop").exists():
        producer.produce(TOPIC, str(count), on_delivery=lambda error, _: error and errors.append(error))
        assert producer.flush(60) == 0, f"record {count} was not acknowledged"
        record = consumer.poll(60)
        assert record is not None and record.value() == str(count).encode(), (count, record and record.error(), errors)
        (SHARED / "confluent-kafka.started").touch()
        count += 1
        time.sleep(0.05)
    # A lost connection is no failure: librdkafka reconnects by itself.
    failures = [e for e in errors if e.code() not in (KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN)]
    assert not failures, failures
    return count, len(errors)


invalid = sorted(SHARED.glob("*.invalid"))
assert invalid
for token in invalid:
    rejected(token)
records, lost = traffic()
print(f"client librdkafka {libversion()[0]} with OAUTHBEARER: ok ({records} records, {lost} lost connections, {len(invalid)} tokens rejected)", flush=True)
