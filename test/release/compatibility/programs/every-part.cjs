const { strict: assert } = require('node:assert');
const { CompressionTypes, Kafka } = require('kafkajs');

/** Uses the parts of a cluster that load code late: codecs, workers, a user's module, the console and the registry. */
exports.useEveryPart = async cluster => {
  const kafka = new Kafka({ ...cluster.clientSettings().kafkajs, logLevel: 0 });
  const [admin, producer] = [kafka.admin(), kafka.producer()];
  await Promise.all([admin.connect(), producer.connect()]);
  try {
    const messages = [{ value: 'a record '.repeat(100_000) }];
    await producer.send({ topic: 'orders', compression: CompressionTypes.GZIP, messages });
    const refusal = await admin.createTopics({ topics: [{ topic: 'refused' }] }).catch(error => error);
    assert.equal(refusal.errors[0].type, 'POLICY_VIOLATION');
  } finally {
    await Promise.all([admin.disconnect(), producer.disconnect()]);
  }
  await cluster.brokers[0].restart();
  assert.match(await (await fetch(new URL('/', cluster.consoleUrl))).text(), /<html/);
  assert.equal((await fetch(new URL('/subjects', cluster.registryUrl))).status, 401);
};

exports.OPTIONS = {
  brokers: 1,
  topics: { orders: { configs: { 'compression.type': 'zstd' } } },
  security: true,
  console: true,
  registry: true,
  properties: { 'create.topic.policy': `${__dirname}/topic-policy.mjs` },
};
