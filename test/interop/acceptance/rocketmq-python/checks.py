"""Uses Apache's Python gRPC client with its default settings.

Arguments: the proxy, the name servers, and the command line of mqadmin.
"""

import os
import subprocess
import sys
import threading
import time

from rocketmq import (
    ClientConfiguration,
    ConsumeResult,
    Credentials,
    FilterExpression,
    Message,
    MessageListener,
    Producer,
    PushConsumer,
    SimpleConsumer,
    TransactionChecker,
    TransactionResolution,
)

proxy, name_servers, *mqadmin = sys.argv[1:]
config = ClientConfiguration(proxy, Credentials(), request_timeout=10)


def admin(*words):
    result = subprocess.run([*mqadmin, *words, "-n", name_servers], capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    return result.stdout


def started(client):
    client.startup()
    return client


def new_message(topic, body, **more):
    message = Message()
    message.topic, message.body = topic, str(body).encode()
    for name, value in more.items():
        setattr(message, name, value)
    return message


def group(name, *more):
    admin("updateSubGroup", "-c", "DefaultCluster", "-g", name, *more)
    return name


def simple(topic, expression=None):
    return started(SimpleConsumer(config, group(topic), {topic: expression or FilterExpression()}, 5))


def receive(consumer, count, seconds=40, ack=True):
    received, end = [], time.time() + seconds
    while len(received) < count and time.time() < end:
        for message in consumer.receive(16, 10) or []:
            received.append(message)
            if ack:
                consumer.ack(message)
    assert len(received) == count, f"received {len(received)} of {count}"
    return received


class Listener(MessageListener):
    def __init__(self, fails):
        self.received, self.fails = [], fails

    def consume(self, message):
        self.received.append((message.body, message.delivery_attempt))
        return ConsumeResult.FAILURE if self.fails(message) else ConsumeResult.SUCCESS

    def wait(self, count, seconds=60):
        end = time.time() + seconds
        while len(self.received) < count and time.time() < end:
            time.sleep(0.2)
        time.sleep(2)
        assert len(self.received) == count, f"received {len(self.received)} of {count}: {self.received[:6]}"


def push(topic, *more, fails=lambda message: False):
    listener = Listener(fails)
    started(PushConsumer(config, group(topic, *more), listener, {topic: FilterExpression()}))
    return listener


class Checker(TransactionChecker):
    def check(self, message):
        return TransactionResolution.COMMIT


producer = started(Producer(config, ["tx"], Checker()))


def plain():
    consumer = simple("plain", FilterExpression("a"))
    for tag in "ab":
        message = new_message("plain", tag, tag=tag, keys="k")
        message.add_property("p", "é")
        producer.send(message)
    [message] = receive(consumer, 1)
    assert (message.body, message.keys, message.properties["p"], message.corrupted) == (
        b"a",
        {"k"},
        "é",
        False,
    ), str(message)


def born_host():
    consumer = simple("host")
    producer.send(new_message("host", 1))
    assert receive(consumer, 1)[0].born_host, "it is empty"


def invisible():
    consumer = simple("invisible")
    producer.send(new_message("invisible", 1))
    [message] = receive(consumer, 1, ack=False)
    consumer.change_invisible_duration(message, 11)
    assert receive(consumer, 1, 60)[0].delivery_attempt == 2


def pushed():
    listener = push("push")
    for i in range(100):
        producer.send_async(new_message("push", i)).result()
    listener.wait(100)


def retried():
    listener = push("retry", fails=lambda message: message.delivery_attempt == 1)
    producer.send(new_message("retry", 1))
    listener.wait(2, 90)


def fifo():
    listener = push("fifo", "-o", "true")
    for i in range(50):
        producer.send(new_message("fifo", i, message_group="g"))
    listener.wait(50)
    assert [int(body) for body, _ in listener.received] == list(range(50))


def delayed():
    consumer, start = simple("delay"), time.time()
    producer.send(new_message("delay", 1, delivery_timestamp=int(start) + 10))
    receive(consumer, 1)
    assert time.time() - start > 8


def recalled():
    handle = producer.send(new_message("recall", 1, delivery_timestamp=int(time.time()) + 600)).recall_handle
    assert handle, "no recall handle"
    producer.recall_message("recall", handle)


def transactions():
    consumer = simple("tx")
    for body in ("commit", "rollback", "later"):
        transaction = producer.begin_transaction()
        producer.send(new_message("tx", body), transaction)
        if body != "later":
            getattr(transaction, body)()
    assert sorted(message.body for message in receive(consumer, 2, 100)) == [b"commit", b"later"]


def one_group_read_only():
    failed = []
    for i in range(40):
        try:
            producer.send(new_message("drain", i))
        except Exception as error:
            failed.append(error)
    assert not failed, f"{len(failed)} of 40 sends failed: {failed[0]}"


def connections():
    push("online")
    time.sleep(15)
    assert "PYTHON" in admin("consumerConnection", "-g", "online")


def run(check):
    try:
        check()
        outcome = f"PASS {check.__name__}"
    except Exception as error:
        outcome = f"FAIL {check.__name__} => {error!r}"
    os.write(1, f"{outcome}\n".encode())


checks = [
    transactions,
    retried,
    invisible,
    plain,
    born_host,
    pushed,
    fifo,
    delayed,
    recalled,
    one_group_read_only,
    connections,
]
threads = [threading.Thread(target=run, args=[check]) for check in checks]
for thread in threads:
    thread.start()
    time.sleep(1)
for thread in threads:
    thread.join()
# The clients' threads would keep the process alive.
os._exit(0)
