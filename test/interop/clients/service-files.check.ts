import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { inspectKafkaConfig } from '../../../src/common/config/loader/config-loader.ts';
import { parsePropertiesFile } from '../../../src/common/config/properties/properties-file.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { fetchPrometheus } from '../../support/clients/client-tools.ts';
import { fetchCondaProgram } from '../../support/downloads/conda.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/* The Helm chart as Helm renders it, and the alerts as Prometheus evaluates them. Neither program contacts a server. */

const CHART = join(projectRoot, 'config/helm');
const folder = temporaryFolder('service-files');

afterAll(() => folder.remove());

async function render(...args: string[]): Promise<string> {
  return (await runCommand(await fetchCondaProgram('helm'), ['template', 'kafka', CHART, ...args])).stdout;
}

function valuesFile(text: string): string {
  writeFileSync(join(folder.path, 'values.yaml'), text);
  return `--values=${join(folder.path, 'values.yaml')}`;
}

/** The overrides that the chart gives to its nodes. Fails if a node would not start with them. */
async function overridesOf(...args: string[]): Promise<Record<string, string>> {
  const words = (await render(...args)).matchAll(/^ *- ("--override=.*")$/gm);
  const pairs = Array.from(words, ([, word]) => /=(.*?)=(.*)/s.exec(JSON.parse(word!))!);
  const overrides = new Map(pairs.map(([, key, value]) => [key!, value!]));
  const environment = { POD_INDEX: '0', POD_NAME: 'a', POD_DOMAIN: 'b', CONTROLLER_VOTERS: '1000@a.b:9093' };
  for (const role of ['broker', 'controller']) {
    const { problems, warnings } = inspectKafkaConfig({
      file: parsePropertiesFile(role, readFileSync(join(CHART, `files/${role}.properties`))),
      overrides: [...overrides],
      workingDirectory: '/',
      hostName: 'localhost',
      machine: { environment, has: () => false, readFile: () => Buffer.alloc(0) },
    });
    expect([...problems, ...warnings]).toEqual([]);
  }
  return Object.fromEntries(overrides);
}

describe('the Helm chart', () => {
  test('starts its nodes with the example of its values', async () => {
    const example = /^#.* (\{ .* \})/m.exec(readFileSync(join(CHART, 'values.yaml'), 'utf8'))![1];
    expect(Object.values(await overridesOf(valuesFile(`config: ${example}`)))).toContain('86400000');
  });

  test("refuses a topic's key before any node is restarted with it", async () => {
    await expect(render(valuesFile('config:\n  retention.ms: 86400000'))).rejects.toThrow('log.retention.ms');
  });

  test('takes keys from --set, over its own values', async () => {
    const sets = [
      'num.partitions=6',
      'default.replication.factor=2',
      'min.insync.replicas=null',
      'log.cleanup.policy={compact,delete}',
      'log.retention.bytes=10000000000',
      'auto.create.topics.enable=false',
    ];
    expect(await overridesOf(...sets.map(each => `--set=config.${each}`))).toEqual({
      'num.partitions': '6',
      'default.replication.factor': '2',
      'log.cleanup.policy': 'compact,delete',
      'log.retention.bytes': '10000000000',
      'auto.create.topics.enable': 'false',
    });
  });

  test.for([
    ['listeners.a.port=9094,listeners.a.protocol=SASL_SSL', [9094]],
    ['listeners.a.port=9094,listeners.a.protocol=SASL_SSL,networkPolicy=null', [9094]],
    ['listeners.a.port=9094,listeners.a.protocol=SSL,brokers.config.ssl.client.auth=required', [9094]],
    ['config.listener.security.protocol.map={PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT}', [9092]],
    ['networkPolicy.enabled=true', []],
  ] as const)('with %s, admits other pods only to the ports %j', async ([values, open]) => {
    const policy = await render(`--set=${values}`, '--show-only=templates/network-policy.yaml');
    const rules = Array.from(
      policy.matchAll(/- ports: \[\{ port: (\d+) \}\]\n(?: +from: (.*))?/g),
      ([, port, from]) => [Number(port), from?.match(/(?<=component":")\w+/g)?.join() ?? 'all'],
    );
    expect(rules).toEqual([
      ...open.map(port => [port, 'all']),
      [9092, 'controller,broker,rollout'],
      [9093, 'controller,broker'],
      [9404, 'rollout'],
    ]);
    expect(await render(`--set=${values}`)).toContain('--closed-port=9093');
  });

  test.for([
    'listeners.a.port=9094,listeners.a.protocol=SSL',
    'listeners.a.port=9094,listeners.a.protocol=SASL_SSL,networkPolicy.enabled=false',
  ])('with %s, closes no port', async values => {
    expect(await render(`--set=${values}`)).not.toMatch(/NetworkPolicy|--closed-port/);
  });

  test('formats the volumes of controllers at the installation, and later only when it is told to', async () => {
    const formatting = async (...args: string[]): Promise<string[]> =>
      (await render(...args))
        .split('\n---\n')
        .filter(document => document.includes('initContainers'))
        .map(document => /^ {2}name: (.*)$/m.exec(document)![1]!)
        .sort();
    const both = ['kafka-broker', 'kafka-controller'];
    expect(await formatting()).toEqual(both);
    expect(await formatting('--is-upgrade')).toEqual(['kafka-broker']);
    expect(await formatting('--is-upgrade', '--set=controllers.format=true')).toEqual(both);
    expect(await formatting('--set=controllers.format=false')).toEqual(['kafka-broker']);
  });
});

test('actionlint accepts the workflow for GitHub Actions', async () => {
  await runCommand(await fetchCondaProgram('actionlint'), ['.github/workflows/checks.yml'], {
    cwd: projectRoot,
  });
});

test('alerts fire when one node is down, and when all are', async () => {
  const node = (instance: string, upMinutes: number) => [
    { series: `up{job="kafka",instance="${instance}"}`, values: `1x${upMinutes} 0x30` },
    {
      series: `kafka_server_raft_metrics_current_epoch{job="kafka",instance="${instance}"}`,
      values: `1x${upMinutes} stale`,
    },
    // The metadata log grows as long as there is an active controller.
    {
      series: `kafka_server_raft_metrics_high_watermark{job="kafka",instance="${instance}"}`,
      values: `0+120x${upMinutes} stale`,
    },
  ];
  const firing = (minute: number, counts: Record<string, number>) => ({
    expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: `${minute}m`,
    exp_samples: Object.entries(counts).map(([name, value]) => ({ labels: `{alertname="${name}"}`, value })),
  });
  const tests = [
    {
      interval: '1m',
      input_series: [...node('a', 5), ...node('b', 15)],
      promql_expr_test: [
        firing(4, {}),
        firing(14, { KafkaNodeDown: 1 }),
        firing(25, { KafkaNodeDown: 2, KafkaAllNodesDown: 1 }),
      ],
    },
  ];
  const file = join(folder.path, 'alerts.yml');
  // JSON is YAML.
  writeFileSync(
    file,
    JSON.stringify({ rule_files: [join(projectRoot, 'config/prometheus-rules.yml')], tests }),
  );
  const { stdout } = await runCommand(join(await fetchPrometheus(), 'promtool'), ['test', 'rules', file]);
  expect(stdout).toContain('SUCCESS');
});
