import { afterAll, expect, test } from 'vitest';
import { certificateFiles, SECRET } from './certificates.ts';
import { Image } from './image.ts';
import { Machine, type Service } from './machine.ts';

/*
 * Each Kafka module of Testcontainers starts the container with a loop that waits for a script, learns the published
 * port, copies the script in, and waits for a sign of the start. These are the same steps, as in testcontainers-java
 * and testcontainers-go of June 2026, testcontainers 4.15 for Python, and @testcontainers/kafka 12.2.
 */

interface Module extends Pick<Service, 'entrypoint' | 'environment'> {
  readonly name: string;
  /** The port of the container that is published. */
  readonly port: number;
  readonly path: string;
  /** The shell that runs the script; without one, the script is executable. */
  readonly shell?: string;
  readonly script: readonly string[];
  /** A line of the log. Node's module waits for the health check instead, and its older versions for these ports. */
  readonly sign: RegExp | readonly number[];
  readonly client?: string;
}

const OUTSIDE = 'localhost:32768';
const CLUSTER_ID = '4L6g3nShT-eMCtK--X86sw';
const SCRIPTS = '/etc/confluent/docker';
const RUNNING = /Transitioning from RECOVERY to RUNNING/;

const ONE_BROKER = {
  KAFKA_BROKER_ID: 1,
  KAFKA_LISTENERS: 'PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092',
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
  KAFKA_INTER_BROKER_LISTENER_NAME: 'BROKER',
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1,
  KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: 1,
  KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1,
  KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: '9223372036854775807',
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0,
};
const KRAFT = {
  ...ONE_BROKER,
  CLUSTER_ID,
  KAFKA_NODE_ID: 1,
  KAFKA_PROCESS_ROLES: 'broker,controller',
  KAFKA_LISTENERS: `${ONE_BROKER.KAFKA_LISTENERS},CONTROLLER://0.0.0.0:9094`,
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: `${ONE_BROKER.KAFKA_LISTENER_SECURITY_PROTOCOL_MAP},CONTROLLER:PLAINTEXT`,
  KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
  KAFKA_CONTROLLER_QUORUM_VOTERS: '1@localhost:9094',
};

const advertise = (broker: string): string =>
  `export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://${OUTSIDE},BROKER://${broker}`;
const formatWith = (flags: string): string[] => [
  `sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' ${SCRIPTS}/configure`,
  `echo 'kafka-storage format --ignore-formatted ${flags} -c /etc/kafka/kafka.properties' >> ${SCRIPTS}/configure`,
];
const SKIP_ENSURE = `echo '' > ${SCRIPTS}/ensure`;
const ZOOKEEPER = [
  "echo 'clientPort=2181' > zookeeper.properties",
  'zookeeper-server-start zookeeper.properties &',
];
const CONFIGURE_AND_LAUNCH = [`. ${SCRIPTS}/bash-config`, `${SCRIPTS}/configure`, `${SCRIPTS}/launch`];

const JAVA = {
  port: 9092,
  path: '/tmp/testcontainers_start.sh',
  environment: {
    ...KRAFT,
    KAFKA_LISTENERS: 'PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094',
  },
  sign: RUNNING,
};
const PYTHON = { port: 9093, path: '/tc-start.sh', shell: 'sh' };
const NODE = { port: 9093, path: '/tmp/testcontainers_start.sh', entrypoint: ['sh'] };

const MODULES: readonly Module[] = [
  { ...JAVA, name: "Java's KafkaContainer", script: [advertise('kafka:9093'), '/etc/kafka/docker/run'] },
  { ...JAVA, name: "Java's ConfluentKafkaContainer", script: [advertise('kafka:9093'), `${SCRIPTS}/run`] },
  {
    name: 'Go, with a cluster id that its script does not use',
    port: 9093,
    path: '/usr/sbin/testcontainers_start.sh',
    shell: 'bash',
    entrypoint: ['sh'],
    environment: {
      ...KRAFT,
      CLUSTER_ID: 'test-cluster',
      KAFKA_REST_BOOTSTRAP_SERVERS: KRAFT.KAFKA_LISTENERS,
    },
    script: [
      advertise('kafka:9092'),
      ...formatWith('-t "$(kafka-storage random-uuid)"'),
      SKIP_ENSURE,
      ...CONFIGURE_AND_LAUNCH,
    ],
    sign: RUNNING,
  },
  {
    ...PYTHON,
    name: 'Python, with ZooKeeper',
    environment: ONE_BROKER,
    script: [
      ...ZOOKEEPER,
      "export KAFKA_ZOOKEEPER_CONNECT='localhost:2181'",
      advertise('$(hostname -i):9092'),
      ...CONFIGURE_AND_LAUNCH,
    ],
    sign: /\[KafkaServer id=\d+\] started/,
  },
  {
    ...PYTHON,
    name: 'Python, with KRaft',
    environment: KRAFT,
    script: [...formatWith(`-t ${CLUSTER_ID}`), advertise('$(hostname -i):9092'), ...CONFIGURE_AND_LAUNCH],
    sign: /Kafka Server started/,
  },
  {
    ...NODE,
    name: 'Node, with ZooKeeper',
    environment: {
      ...ONE_BROKER,
      KAFKA_ZOOKEEPER_CONNECT: 'localhost:2181',
      KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE: false,
    },
    script: [advertise('kafka:9092'), SKIP_ENSURE, ...ZOOKEEPER, `${SCRIPTS}/run`],
    sign: [9093, 2181],
  },
  {
    ...NODE,
    name: 'Node, with KRaft and SASL over TLS',
    port: 9096,
    environment: {
      ...KRAFT,
      KAFKA_LISTENERS: `SECURE://0.0.0.0:9096,${KRAFT.KAFKA_LISTENERS}`,
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: `SECURE:SASL_SSL,${KRAFT.KAFKA_LISTENER_SECURITY_PROTOCOL_MAP}`,
      KAFKA_SSL_PROTOCOL: 'TLSv1.2',
      KAFKA_SSL_KEYSTORE_LOCATION: '/etc/kafka/secrets/node.p12',
      KAFKA_SSL_KEYSTORE_PASSWORD: `${SECRET}-store`,
      KAFKA_SSL_KEYSTORE_TYPE: 'PKCS12',
      KAFKA_SASL_ENABLED_MECHANISMS: 'SCRAM-SHA-512',
      'KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG':
        'org.apache.kafka.common.security.scram.ScramLoginModule required;',
    },
    script: [
      `export KAFKA_ADVERTISED_LISTENERS=BROKER://kafka:9092,PLAINTEXT://localhost:32769,SECURE://${OUTSIDE}`,
      formatWith(`-t "${CLUSTER_ID}" --add-scram "SCRAM-SHA-512=[name=app,password=of-the-script]"`)[1]!,
      `${SCRIPTS}/run`,
    ],
    sign: [9093, 9096],
    client:
      `${OUTSIDE} security.protocol=SASL_SSL ssl.ca.location=secrets/kafka.truststore.pem ` +
      'sasl.mechanism=SCRAM-SHA-512 sasl.username=app sasl.password=of-the-script',
  },
];

const [image, certificates] = await Promise.all([Image.build(), certificateFiles()]);
afterAll(() => image.remove());

test.concurrent.for(MODULES.map(module => [module.name, module] as const))(
  '%s',
  async ([, module], context) => {
    const { port, path, shell, script, sign, client = OUTSIDE } = module;
    const machine = await Machine.create(image, context);
    machine.write(certificates);
    const wait = ['-c', `while [ ! -f ${path} ]; do sleep 0.1; done; ${shell ?? ''} ${path}`];
    const { kafka } = await machine.up({
      kafka: {
        ...module,
        hostname: 'kafka',
        ports: [`${OUTSIDE.split(':')[1]}:${port}`],
        volumes: ['./secrets:/etc/kafka/secrets'],
        command: module.entrypoint === undefined ? ['sh', ...wait] : wait,
      },
    });
    await kafka.copy(path, ['#!/bin/bash', ...script, ''].join('\n'), shell === undefined ? 0o777 : 0o644);
    if (sign instanceof RegExp) await kafka.logs(sign);
    else {
      await kafka.healthy();
      for (const each of sign) await kafka.exec(['nc', '-z', 'localhost', `${each}`]);
    }
    await machine.produce(client, 'first');
    const args = ['-G', 'group', '-o', 'beginning', '-e', '-q', 'orders'];
    expect((await machine.kcat(client, args)).stdout).toBe('first\n');
    // The modules go on after an error in their scripts.
    expect(kafka.log).not.toMatch(/denied|not found|No such file|"level":"error"/);
    await machine.expectHidden(SECRET);
  },
);
