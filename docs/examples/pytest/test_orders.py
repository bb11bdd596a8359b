"""Needs: pip install pytest confluent-kafka"""

from confluent_kafka import Producer


def test_an_order_is_written_once_although_its_answer_is_lost(kafka):
    producer = Producer({**kafka.settings, "enable.idempotence": True})
    offsets = []
    kafka.call("loseNextAnswer", api="Produce")
    for order in ["tea", "cake"]:
        producer.produce("orders", order, on_delivery=lambda error, record: offsets.append(error or record.offset()))
        producer.flush()
    assert offsets == [0, 1]
