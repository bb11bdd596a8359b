import { silentLogger } from '../../../common/base/logger.ts';
import { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { SaslLogin } from '../../../common/client/connection/sasl-login.ts';
import { loadKafkaConfig } from '../../../common/config/loader/config-loader.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { PREFIX_KEYS } from '../../../common/config/tier/tier-config.ts';
import { NodeRuntime } from '../../../common/runtime/node/node-runtime.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { KafkaRaftServer } from '../../../broker/server/wiring/kafka-raft-server.ts';
import { WORKER_TASKS } from '../../../broker/server/wiring/worker-tasks.ts';
import type { NodeContext } from '../../nodes/node-context.ts';
import type { NewNode } from '../directories/new-nodes.ts';
import type { BackupStore } from '../source/restore-source.ts';

const HOST = '127.0.0.1';
const USER = 'rehearsal';

/**
 * Runs the restored node of a rehearsal in this process while `use` runs. Rejects with the error of its start.
 *
 * The node takes only the keys of the store from the operator's file, so it knows no address of the running cluster.
 * It reaches the store through the command's own connection, which refuses writes whatever the node's metadata says.
 * It has all records and no authorizer, so its listeners ask for a password that only this process knows.
 */
export async function withTrialNode<Result>(
  { workingDirectory, hostName }: NodeContext,
  { segments, node: original }: BackupStore,
  node: NewNode,
  use: (client: ClusterClient) => Promise<Result>,
): Promise<Result> {
  const objectStore = () => ({ ...segments.objects, close: () => {} });
  const runtime = Object.assign(new NodeRuntime({ tasks: WORKER_TASKS }), { objectStore });
  const password = runtime.random.bytes(24).toString('hex');
  const [port, controllerPort] = await freePorts(runtime);
  const login =
    'org.apache.kafka.common.security.plain.PlainLoginModule required ' +
    `username="${USER}" password="${password}" user_${USER}="${password}";`;
  const settings = {
    'process.roles': 'broker,controller',
    'node.id': String(node.nodeId),
    'log.dirs': node.metadataLogDir,
    listeners: `REHEARSAL://${HOST}:${port},CONTROLLER://${HOST}:${controllerPort}`,
    'listener.security.protocol.map': 'REHEARSAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    'inter.broker.listener.name': 'REHEARSAL',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': `${node.nodeId}@${HOST}:${controllerPort}`,
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.rehearsal.plain.sasl.jaas.config': login,
    'listener.name.controller.plain.sasl.jaas.config': login,
    'auto.create.topics.enable': 'false',
    'controlled.shutdown.enable': 'false',
    // Retention and compaction would change the logs while they are read.
    'log.initial.task.delay.ms': '86400000',
    'log.cleaner.enable': 'false',
  };
  const overrides = [...storeSettingsOf(original.config), ...Object.entries(settings)];
  const { config } = loadKafkaConfig({ file: undefined, overrides, workingDirectory, hostName });
  const server = new KafkaRaftServer(runtime, config, silentLogger);
  const sasl = SaslLogin.at(runtime, silentLogger, config, 'REHEARSAL');
  const client = new ClusterClient(runtime, silentLogger, [{ host: HOST, port }], { sasl });
  try {
    const failure = server.failed.then(error => Promise.reject(error));
    return await Promise.race([server.start().then(() => use(client)), failure]);
  } finally {
    client.close();
    await server.stop();
    await runtime.executor.close();
  }
}

function storeSettingsOf(config: KafkaConfig): [string, string][] {
  const prefixes = ['remote.log.storage.', config.string(PREFIX_KEYS[0])];
  return [...config.names()]
    .filter(name => config.unchecked.isSet(name) && prefixes.some(prefix => name.startsWith(prefix)))
    .map(name => [name, config.unchecked.text(name) ?? '']);
}

async function freePorts({ network }: Runtime): Promise<[number, number]> {
  const listen = () => network.listen({ host: HOST, port: 0, backlog: 1 }, socket => socket.destroy());
  const sockets = [await listen(), await listen()] as const;
  const ports: [number, number] = [sockets[0].port, sockets[1].port];
  for (const socket of sockets) await socket.close();
  return ports;
}
