import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { scrape } from '../../support/metrics/scrape.ts';
import { fetchApacheKafka, quietLogging, runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { fetchPrometheus, fetchPython, JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type RunningCommand, runCommand, startCommand } from '../../support/processes/run-command.ts';

/*
 * A broker that publishes its metrics, clients that push theirs, and a Prometheus that reads them: the dashboard and the
 * alerts of `config/` must find what they ask for.
 */

const folder = temporaryFolder('metrics');
const running: RunningCommand[] = [];
let broker: BrokerProcess;
let source: Cluster;
let metricsPort: number;
let prometheusUrl: string;

beforeAll(async () => {
  const [python, prometheus, libraries] = await Promise.all([
    fetchPython(),
    fetchPrometheus(),
    fetchApacheKafka('4.4.0'),
  ]);
  const [port, tlsPort, controllerPort, prometheusPort, freeMetricsPort] = await freePorts(5);
  metricsPort = freeMetricsPort!;
  prometheusUrl = `http://127.0.0.1:${prometheusPort}`;
  const { certificate, privateKey } = new CertificateAuthority().issue({
    subject: [['CN', 'broker']],
    hosts: ['127.0.0.1'],
  });
  writeFileSync(join(folder.path, 'broker.pem'), privateKey + certificate);
  mkdirSync(join(folder.path, 'tier'));
  source = await createCluster({ brokers: 1, topics: { orders: {} } });
  writeFileSync(join(folder.path, 'east.properties'), `bootstrap.servers=${source.bootstrapServers}\n`);
  broker = await ClusterProcess.createSingle(odradek(), {
    workDirectory: folder.path,
    port: port!,
    controllerPort: controllerPort!,
    properties: {
      listeners: `PLAINTEXT://127.0.0.1:${port},TLS://127.0.0.1:${tlsPort},CONTROLLER://127.0.0.1:${controllerPort}`,
      'advertised.listeners': null,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,TLS:SSL,CONTROLLER:PLAINTEXT',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': join(folder.path, 'broker.pem'),
      'metrics.listener': String(metricsPort),
      'remote.log.storage.system.enable': 'true',
      'remote.log.storage.url': join(folder.path, 'tier'),
      'backup.key': 'a secret that is long enough for a backup',
      'odradek.mirror.directory': folder.path,
    },
  });
  await broker.start();
  const { bootstrap } = broker;
  const tiered = ['topic', 'create', 'archive', '-c', 'remote.storage.enable=true', '-b', bootstrap];
  await runCommand(join(projectRoot, 'bin/odradek.mjs'), tiered);
  await runCommand(join(projectRoot, 'bin/odradek.mjs'), ['mirror', 'create', 'east', '-b', bootstrap]);
  const subscription = ['--alter', '--name', 'all', '--interval', '500', '--metrics', '*'];
  await runKafkaTool('org.apache.kafka.tools.ClientMetricsCommand', [
    '--bootstrap-server',
    bootstrap,
    ...subscription,
  ]);
  const java = [...JAVA_FLAGS, ...quietLogging(), '-cp', `${libraries}/*`];
  const consumer = [
    'org.apache.kafka.tools.consumer.ConsoleConsumer',
    '--topic',
    'events',
    '--group',
    'readers',
  ];
  const sharing = ['--bootstrap-server', bootstrap, '--topic', 'events', '--group', 'sharers'];
  const patience = { timeoutMs: 200_000, keepInputOpen: true };
  running.push(
    startCommand(python, [join(projectRoot, 'test/interop/clients/python/pushing.py'), bootstrap], patience),
    startCommand('java', [...java, ...consumer, '--bootstrap-server', bootstrap], patience),
    startCommand(join(projectRoot, 'bin/kafka-console-share-consumer.sh'), sharing, patience),
    startCommand(join(prometheus, 'prometheus'), prometheusArguments(prometheusPort!), patience),
  );
});

afterAll(async () => {
  for (const { child } of running) child.kill('SIGKILL');
  await broker?.dispose();
  await source?.close();
  folder.remove();
});

function prometheusArguments(port: number): string[] {
  const directory = join(folder.path, 'prometheus');
  mkdirSync(directory);
  const configuration = {
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: [join(projectRoot, 'config/prometheus-rules.yml')],
    scrape_configs: [{ job_name: 'kafka', static_configs: [{ targets: [`127.0.0.1:${metricsPort}`] }] }],
  };
  const file = join(directory, 'prometheus.yml');
  // JSON is YAML.
  writeFileSync(file, JSON.stringify(configuration));
  const storage = `--storage.tsdb.path=${join(directory, 'data')}`;
  return [`--config.file=${file}`, storage, `--web.listen-address=127.0.0.1:${port}`, '--log.level=error'];
}

interface PrometheusAnswer<T> {
  readonly data: T;
}

async function askPrometheus<T>(path: string): Promise<T> {
  const response = await fetch(`${prometheusUrl}/api/v1/${path}`);
  const text = await response.text();
  expect(response.status, text).toBe(200);
  return (JSON.parse(text) as PrometheusAnswer<T>).data;
}

/** Resolves when each of the queries has had a result; rejects with those that have none. */
async function expectData(queries: readonly string[]): Promise<void> {
  const waiting = new Set(queries);
  const withoutData = async (): Promise<string[]> => {
    for (const query of waiting) {
      const path = `query?query=${encodeURIComponent(query)}`;
      const { result } = await askPrometheus<{ result: unknown[] }>(path).catch(error => {
        // It may be starting.
        if (error instanceof TypeError) return { result: [] };
        throw error;
      });
      if (result.length > 0) waiting.delete(query);
    }
    return [...waiting];
  };
  await expect.poll(withoutData, { timeout: 60_000, interval: 500 }).toEqual([]);
}

test('the clients of Java and librdkafka push their metrics', async () => {
  const pushing = async (): Promise<string[]> => {
    const names = [...(await scrape(metricsPort)).keys()].filter(name =>
      name.startsWith('client_org_apache_kafka'),
    );
    return ['console-consumer', 'librdkafka-producer'].filter(clientId =>
      names.some(name => name.includes(`client_id="${clientId}"`)),
    );
  };
  await expect
    .poll(pushing, { timeout: 60_000, interval: 500 })
    .toEqual(['console-consumer', 'librdkafka-producer']);
});

test('every query of the dashboard returns data', async () => {
  const dashboard = readFileSync(join(projectRoot, 'config/grafana-dashboard.json'), 'utf8');
  const { panels } = JSON.parse(dashboard) as { panels: { targets?: { expr: string }[] }[] };
  const queries = panels.flatMap(({ targets = [] }) =>
    targets.map(({ expr }) => expr.replaceAll('$__rate_interval', '10s').replaceAll('$instance', '.*')),
  );
  expect(queries.length).toBeGreaterThan(30);
  await expectData(queries);
});

test('every alert looks at something that is there', async () => {
  const rules = async () => {
    const { groups } = await askPrometheus<{ groups: { rules: { query: string; health: string }[] }[] }>(
      'rules',
    );
    return groups.flatMap(group => group.rules);
  };
  await expect
    .poll(async () => new Set((await rules()).map(({ health }) => health)), { timeout: 30_000 })
    .toEqual(new Set(['ok']));
  // Without its thresholds, which nothing has reached.
  const queries = (await rules()).map(({ query }) => query.replace(/ (?:[<>]=?|!=) [\d.e+]+/g, ''));
  for (const query of queries) expect(query).not.toMatch(/[<>]=? -?\d/);
  expect(queries.length).toBeGreaterThan(10);
  // A query with `or` or `unless` has a result even if one of its sides names a series that does not exist.
  const selectors = queries.flatMap(
    query => query.match(/\b(?:kafka|odradek|nodejs)_\w+(?:\{.*?\})?/g) ?? [],
  );
  // These families have samples only while a node is down or drained, which alerts.check.ts stages.
  const ofIncidents = ['odradek_node_missing', 'odradek_node_drained_seconds'];
  const page = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text();
  for (const name of ofIncidents) expect(page).toContain(`# TYPE ${name} gauge\n`);
  await expectData(
    [...queries, ...selectors].filter(query => !ofIncidents.some(name => query.includes(name))),
  );
});
