import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { ClusterClient } from '../../../../../src/common/client/cluster/cluster-client.ts';
import { RecordProducer } from '../../../../../src/common/client/producer/record-producer.ts';
import { SCHEMAS_TOPIC, schemaRecord } from '../../../../../src/common/schemas/topic/topic-records.ts';
import { versionOf } from '../../../../support/schemas/schema-records.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

test('only a client that may create a topic is told about its schemas', async () => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  };
  const broker = await TestBroker.start({ properties });
  const client = new ClusterClient(
    broker.services.runtime,
    silentLogger,
    [{ host: broker.host, port: broker.port }],
    {},
  );
  onTestFinished(async () => {
    client.close();
    await broker.close();
  });
  const run = (line: string) => runTool([...line.split(' '), '--bootstrap-server', broker.bootstrap]);
  await run(`topic create ${SCHEMAS_TOPIC} old -c cleanup.policy=compact`);
  for (const topic of ['new', 'old', 'secret']) {
    const { key, value } = schemaRecord(
      versionOf(`${topic}-value`, 1, { schemaType: 'JSON', schema: '{"pattern":"a++"}' }),
    );
    await new RecordProducer(client, SCHEMAS_TOPIC).send([
      { key: Buffer.from(key), value: Buffer.from(value!), timestamp: Date.now() },
    ]);
  }
  await run('kafka-acls --add --deny-principal User:* --operation All --topic secret');
  await run(
    'kafka-acls --add --allow-principal User:* --operation ClusterAction --operation Describe --cluster',
  );
  const create = async (topic: string) =>
    (await run(`topic create ${topic} -c value.schema.bytes.validation=true`)).stderr;
  expect(await create('new')).toContain('the pattern a++');
  expect(await create('old')).toContain('TOPIC_ALREADY_EXISTS');
  expect(await create('secret')).toContain('TOPIC_AUTHORIZATION_FAILED');
  expect(await create('other')).toBe('');
});
