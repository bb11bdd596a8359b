import { expect } from 'vitest';
import { loadKafkaConfig } from '../../../../src/common/config/loader/config-loader.ts';
import type { ConfigMachine } from '../../../../src/common/config/properties/config-references.ts';
import type { ControllerLogWriter } from '../../../../src/broker/controller/writer/controller-log-writer.ts';
import { atomicResult } from '../../../../src/broker/controller/controller-result.ts';
import { ConfigResourceType } from '../../../../src/broker/metadata/config-resource.ts';
import { metadataRecord } from '../../../../src/broker/metadata/records/metadata-record.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../../src/common/protocol/messages/00-produce.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { KafkaRaftServer } from '../../../../src/broker/server/wiring/kafka-raft-server.ts';
import { WORKER_TASKS } from '../../../../src/broker/server/wiring/worker-tasks.ts';
import type { TestNode } from '../../../support/in-process/test-cluster.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { until } from '../../../support/runner/until.ts';
import { WireClient } from '../../../support/wire/wire-client.ts';

/** Older than the default retention of seven days. */
const OLD_TIMESTAMP = 1_600_000_000_000;

const runtime = new NodeRuntime({ tasks: WORKER_TASKS });

export function closeRuntime(): Promise<void> {
  return runtime.executor.close();
}

/** Stops the node and starts it with `properties` added to its file. `undefined` removes a key. */
export async function restartWith(
  node: TestNode,
  properties: Readonly<Record<string, string | undefined>>,
  machine?: ConfigMachine,
): Promise<void> {
  await node.server.stop();
  const given = [...node.config.names()].filter(name => node.config.unchecked.isSet(name));
  const { config } = loadKafkaConfig({
    file: undefined,
    overrides: Object.entries({
      ...Object.fromEntries(given.map(name => [name, node.config.unchecked.text(name)!])),
      ...properties,
    }).flatMap(([name, value]) => (value === undefined ? [] : [[name, value] as const])),
    workingDirectory: '/',
    hostName: '127.0.0.1',
    ...(machine === undefined ? {} : { machine }),
  });
  node.server = new KafkaRaftServer(runtime, config, node.logger);
  await node.server.start();
}

/** Commits values without any check, as a controller of another program or version may have done. */
export async function storeConfigs(
  controller: TestNode,
  resource: { readonly topic: string } | { readonly broker: string },
  values: Readonly<Record<string, string>>,
): Promise<void> {
  const [resourceType, resourceName] =
    'topic' in resource
      ? [ConfigResourceType.TOPIC, resource.topic]
      : [ConfigResourceType.BROKER, resource.broker];
  const records = Object.entries(values).map(([name, value]) =>
    metadataRecord('ConfigRecord', { resourceType, resourceName, name, value }),
  );
  const writer: ControllerLogWriter = Reflect.get(controller.server.controllerServices!.controller, 'writer');
  await writer.write('storeConfigs', undefined, () => atomicResult(records, undefined));
}

export function odradek(node: TestNode, ...words: string[]) {
  return runTool([...words, '--bootstrap-server', node.bootstrap]);
}

/** Creates a topic with one partition and three old records of the same key, each in a segment of its own. */
export async function createFilledTopic(node: TestNode, topic: string, ...configs: string[]): Promise<void> {
  const options = ['internal.segment.bytes=1000', ...configs].flatMap(config => ['--config', config]);
  expect(await odradek(node, 'topic', 'create', topic, '--partitions', '1', ...options)).toMatchObject({
    exitCode: 0,
  });
  await until(
    'the broker leads',
    () => node.server.services?.replicaManager.partition(topic, 0)?.isLeader === true,
  );
  for (let i = 0; i < 3; i++) expect(await produceOld(node, topic)).toBe(Errors.NONE);
}

/** Returns the error code. */
export async function produceOld(node: TestNode, topic: string): Promise<number> {
  const record = { timestamp: OLD_TIMESTAMP, key: Buffer.from('key'), value: Buffer.alloc(600) };
  const records = new RecordBatchBuilder({}).append(record).build();
  const client = await WireClient.open(node.port);
  const answer = await client.send(PRODUCE, 9, {
    acks: -1,
    timeoutMs: 5000,
    topicData: [{ name: topic, partitionData: [{ index: 0, records }] }],
  });
  client.close();
  return answer.responses[0]!.partitionResponses[0]!.errorCode;
}

export function logOf(node: TestNode, topic: string) {
  return node.server.services!.logManager.getLog({ topic, partition: 0 })!;
}

export async function metricsOf(node: TestNode): Promise<string> {
  return (await fetch(`http://127.0.0.1:${node.server.metricsPort}/metrics`)).text();
}

/** The warnings and errors that the node has logged, each with its fields as JSON. */
export function complaintsOf({ logger }: TestNode): string[] {
  return logger.entries
    .filter(({ level }) => level === 'warn' || level === 'error')
    .map(
      ({ message, fields }) =>
        `${message} ${JSON.stringify(fields, (_, value) => (typeof value === 'bigint' ? `${value}` : value))}`,
    );
}
