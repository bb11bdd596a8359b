import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { INIT_PRODUCER_ID } from '../../../src/common/protocol/messages/22-init-producer-id.ts';
import { ADD_PARTITIONS_TO_TXN } from '../../../src/common/protocol/messages/24-add-partitions-to-txn.ts';
import { CREATE_ACLS } from '../../../src/common/protocol/messages/30-create-acls.ts';
import { DESCRIBE_TRANSACTIONS } from '../../../src/common/protocol/messages/65-describe-transactions.ts';
import { CREATE_DELEGATION_TOKEN } from '../../../src/common/protocol/messages/38-create-delegation-token.ts';
import { READ_SHARE_GROUP_STATE_SUMMARY } from '../../../src/common/protocol/messages/87-read-share-group-state-summary.ts';
import type { Api } from '../../../src/common/protocol/api.ts';
import type { Infer, Input, Message } from '../../../src/common/protocol/schema.ts';
import { errorCodes } from '../wire/sample-request.ts';
import type { BrokerLaunch, BrokerProcess } from '../processes/broker-process.ts';
import { launchOf, type TargetName, targetName, temporaryFolder } from '../processes/broker-target.ts';
import { ClusterProcess } from '../processes/cluster-process.ts';
import { freePort } from '../processes/free-ports.ts';
import type { WireClient } from '../wire/wire-client.ts';
import type { Acl } from './acl-for.ts';
import { connectAs, type Ports, SUPER_USER } from './connect-as.ts';
import { fillGroups, GROUP_PROPERTIES, SHARE_STATE_GROUP } from './authorization-groups.ts';

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';

export interface SecuredBroker {
  readonly process: BrokerProcess;
  readonly ports: Ports;
  /** Of the controller listener, where everybody logs in. */
  readonly controllerPorts: Ports;
}

export interface BrokerContents {
  /** Each may log in; the password is the name. */
  readonly users: readonly string[];
  readonly acls: readonly Acl[];
  readonly topics: readonly string[];
  /** Configuration of the brokers. */
  readonly properties: Readonly<Record<string, string>>;
}

/** Two brokers with the same data: also the ids of topics and producers are equal. */
export interface BrokerPair {
  readonly odradek: SecuredBroker;
  readonly apacheKafka: SecuredBroker;
  /** By name. */
  readonly topicIds: ReadonlyMap<string, string>;
  /** Creates our broker once more, on the directory of the one of Apache Kafka. It is not started. */
  successor(): Promise<SecuredBroker>;
  dispose(): Promise<void>;
}

/** Has our broker make the data, and starts both kinds of broker, each on a copy. */
export async function startPair(contents: BrokerContents): Promise<BrokerPair> {
  const folder = temporaryFolder('authorization');
  const started: SecuredBroker[] = [];
  const dispose = async () => {
    await Promise.all(started.map(({ process }) => process.dispose()));
    folder.remove();
  };
  const create = async (name: TargetName, label: string, dataDirectory?: string) => {
    const broker = await createBroker(name, join(folder.path, label), contents, dataDirectory);
    started.push(broker);
    return broker;
  };
  try {
    const odradek = await create(targetName(), 'ours');
    await odradek.process.start();
    const topicIds = await fill(odradek.ports, contents);
    await odradek.process.stop();
    cpSync(odradek.process.dataDirectory, join(folder.path, 'theirs/data'), { recursive: true });
    const apacheKafka = await create('apache-kafka-4.4.0', 'theirs');
    await Promise.all([odradek, apacheKafka].map(({ process }) => process.start()));
    await Promise.all([odradek, apacheKafka].map(({ ports }) => untilLoaded(ports, topicIds.get('orders')!)));
    const successor = () => create(targetName(), 'successor', apacheKafka.process.dataDirectory);
    return { odradek, apacheKafka, topicIds, successor, dispose };
  } catch (error) {
    await dispose();
    throw error;
  }
}

/**
 * A broker with the StandardAuthorizer and a listener on which users log in by PLAIN; it is not started. `dataDirectory`
 * may be that of another broker.
 */
export async function createBroker(
  name: TargetName,
  workDirectory: string,
  { users, properties }: Pick<BrokerContents, 'users' | 'properties'>,
  dataDirectory?: string,
): Promise<SecuredBroker> {
  const [port, controllerPort, usersPort] = [await freePort(), await freePort(), await freePort()];
  const passwords = [SUPER_USER, ...users].map(user => `user_${user}="${user}"`).join(' ');
  const login = `${PLAIN} username="${SUPER_USER}" password="${SUPER_USER}" ${passwords};`;
  const listeners = `PLAINTEXT://127.0.0.1:${port},USERS://127.0.0.1:${usersPort}`;
  const launch = await launchOf(name);
  // Java's second compiler costs more time than it saves in a life so short.
  const env = { ...process.env, JDK_JAVA_OPTIONS: '-XX:TieredStopAtLevel=1' };
  const command: BrokerLaunch['command'] = (...args) => ({ ...launch.command(...args), env });
  const broker = await ClusterProcess.createSingle(
    { ...launch, command },
    {
      workDirectory,
      ...(dataDirectory === undefined ? {} : { dataDirectory }),
      port,
      controllerPort,
      properties: {
        listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
        'advertised.listeners': listeners,
        'listener.security.protocol.map':
          'PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
        'inter.broker.listener.name': 'USERS',
        'sasl.enabled.mechanisms': 'PLAIN',
        'sasl.mechanism.inter.broker.protocol': 'PLAIN',
        'sasl.mechanism.controller.protocol': 'PLAIN',
        'listener.name.users.plain.sasl.jaas.config': login,
        'listener.name.controller.plain.sasl.jaas.config': login,
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': `User:${SUPER_USER}`,
        'delegation.token.secret.key': 'secret',
        'offsets.topic.num.partitions': '1',
        'transaction.state.log.num.partitions': '1',
        ...GROUP_PROPERTIES,
        ...properties,
      },
    },
  );
  return {
    process: broker,
    ports: { anonymous: port, users: usersPort },
    controllerPorts: { anonymous: controllerPort, users: controllerPort },
  };
}

/** Creates topics, ACLs, groups and transactions. Returns the ids of the topics. */
async function fill(ports: Ports, { topics, acls }: BrokerContents): Promise<Map<string, string>> {
  const admin = await connectAs(ports, SUPER_USER);
  const created = await admin.send(CREATE_TOPICS, 7, {
    topics: topics.map(name => ({ name, numPartitions: 1, replicationFactor: 1 })),
    timeoutMs: 30_000,
  });
  const granted = await admin.send(CREATE_ACLS, 3, { creations: [...acls] });
  const failed = [...errorCodes(created), ...errorCodes(granted)].filter(code => code !== 0);
  if (failed.length > 0) throw new Error(`the data cannot be made: ${failed.join(', ')}`);
  for (const groupId of ['group', 'group-offsets', 'hidden', 'open']) {
    const partitions = [{ partitionIndex: 0, committedOffset: 0 }];
    await untilDone(admin, OFFSET_COMMIT, 9, {
      groupId,
      topics: ['orders', 'secret'].map(name => ({ name, partitions })),
    });
  }
  for (const transactionalId of ['tx', 'hidden']) {
    const body = { transactionalId, transactionTimeoutMs: 10_000 };
    await untilDone(admin, INIT_PRODUCER_ID, 4, body);
  }
  const { errorCode } = await admin.send(CREATE_DELEGATION_TOKEN, 3, {
    renewers: [],
    maxLifetimeMs: -1,
  });
  if (errorCode !== 0) throw new Error(`no delegation token can be made: ${errorCode}`);
  await fillGroups(admin, created.topics.find(({ name }) => name === 'orders')!.topicId);
  // One that stays open as long as a transaction may.
  const transactionalId = 'tx-open';
  const { producerId, producerEpoch } = await admin.send(INIT_PRODUCER_ID, 4, {
    transactionalId,
    transactionTimeoutMs: 900_000,
  });
  await untilDone(admin, ADD_PARTITIONS_TO_TXN, 3, {
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name: 'orders', partitions: [0] }],
  });
  admin.close();
  return new Map(created.topics.map(({ name, topicId }) => [name, topicId]));
}

/** Waits until the coordinators have read their groups and transactions. */
async function untilLoaded(ports: Ports, ordersId: string): Promise<void> {
  const admin = await connectAs(ports, SUPER_USER);
  await untilDone(admin, OFFSET_FETCH, 7, { groupId: 'group', topics: null });
  const transactionalIds = ['tx'];
  await untilDone(admin, DESCRIBE_TRANSACTIONS, 0, { transactionalIds });
  const anyProducer = { transactionalId: null, transactionTimeoutMs: 1000 };
  await untilDone(admin, INIT_PRODUCER_ID, 4, anyProducer);
  await untilDone(admin, READ_SHARE_GROUP_STATE_SUMMARY, 1, {
    groupId: SHARE_STATE_GROUP,
    topics: [{ topicId: ordersId, partitions: [{ partition: 0, leaderEpoch: 0 }] }],
  });
  admin.close();
}

/** Repeats a request until its answer has no error: a coordinator starts when it is first asked for. */
async function untilDone<Q extends Message, R extends Message>(
  client: WireClient,
  api: Api<Q, R>,
  version: number,
  body: Input<Q>,
): Promise<Infer<R>> {
  for (let attempt = 0; ; attempt++) {
    const answer = await client.send(api, version, body);
    if (errorCodes(answer).every(code => code === 0)) return answer;
    if (attempt === 200) throw new Error(`${api.request.name}: ${errorCodes(answer).join(', ')}`);
    for (const keyType of [0, 1]) {
      const keys = { keyType, coordinatorKeys: ['group'] };
      await client.send(FIND_COORDINATOR, 4, keys);
    }
    await new Promise(resolve => setTimeout(resolve, 50));
  }
}
