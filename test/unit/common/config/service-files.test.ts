import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { inspectKafkaConfig } from '../../../../src/common/config/loader/config-loader.ts';
import { parsePropertiesFile } from '../../../../src/common/config/properties/properties-file.ts';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';
import { freePorts } from '../../../support/processes/free-ports.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { runCommand, startCommand } from '../../../support/processes/run-command.ts';

/* What `config/` has for services, containers and Kubernetes names programs, paths, keys and versions of this project. */

const TEST_TIMEOUT_MS = 120_000;

function textOf(path: string): string {
  return readFileSync(join(projectRoot, path), 'utf8');
}

/** All that the first group of the pattern has found. */
function found(pattern: RegExp, text: string): string[] {
  return Array.from(text.matchAll(pattern), match => match[1]!);
}

const { version, bin } = JSON.parse(textOf('package.json')) as {
  version: string;
  bin: Record<string, string>;
};
const dockerfile = textOf('config/docker/Dockerfile');
const unit = textOf('config/systemd/odradek.service');
const nodes = textOf('config/helm/templates/_pods.tpl');

test('images and the chart have the version of the project', () => {
  expect(new Set(found(/odradek:(\d[\w.-]*)/g, dockerfile))).toEqual(new Set([version]));
  const chart = textOf('config/helm/Chart.yaml');
  expect(found(/^(?:version|appVersion): "?([^"\n]*)/gm, chart)).toEqual([version, version]);
});

describe('the configurations', () => {
  const variables = {
    ADVERTISED_HOST: 'kafka.example.com',
    POD_INDEX: '2',
    POD_NAME: 'odradek-2',
    POD_DOMAIN: 'odradek.default.svc',
    CONTROLLER_VOTERS: '1000@a:9093,1001@b:9093,1002@c:9093',
  };
  const ofChart = /^config:\n((?: {2}.*\n)+)/m.exec(textOf('config/helm/values.yaml'))![1]!;
  const overrides = Array.from(
    ofChart.matchAll(/^ {2}([\w.]+): (.+)$/gm),
    ([, key, value]) => [key!, value!] as const,
  );

  test.each([
    { path: 'config/docker/server.properties', nodeId: 1, giver: dockerfile },
    { path: 'config/helm/files/broker.properties', nodeId: 2, giver: nodes },
    { path: 'config/helm/files/controller.properties', nodeId: 1002, giver: nodes },
  ])('$path is accepted, with the variables that its node is given', ({ path, nodeId, giver }) => {
    const text = textOf(path);
    const { config, problems, warnings } = inspectKafkaConfig({
      file: parsePropertiesFile(path, Buffer.from(text)),
      overrides: giver === nodes ? overrides : [],
      workingDirectory: '/',
      hostName: 'localhost',
      machine: {
        environment: variables,
        has: () => false,
        readFile: () => {
          throw new Error('there are no files');
        },
      },
    });
    expect({ problems, warnings }).toEqual({ problems: [], warnings: [] });
    expect(config!.nodeId).toBe(nodeId);
    for (const variable of found(/\$\{env:(\w+)\}/g, text))
      expect(giver).toMatch(new RegExp(`\\b${variable}\\b`));
    expect(giver).toContain(String(config!.metricsListener!.port));
    for (const directory of config!.logDirs) expect(directory).toMatch(/^\/var\/lib\/odradek/);
  });
});

test('the image is made of files that are there and that the build may see', () => {
  const ignored = textOf('config/docker/Dockerfile.dockerignore');
  const copied = found(/^COPY (?!--from)(.*) \S+$/gm, dockerfile).flatMap(paths => paths.split(' '));
  expect(copied).toContain('package-lock.json');
  for (const path of copied) {
    expect(existsSync(join(projectRoot, path)), path).toBe(true);
    expect(ignored).toContain(`!${path.replace(/^(bin|src)\/.*/, '$1')}\n`);
  }
  const scripts = textOf('config/docker/scripts/entry') + textOf('config/docker/scripts/install');
  expect(found(/\/opt\/odradek\/(bin\/[\w-]+\.mjs)/g, scripts)).toEqual([bin['odradek'], bin['odradek']]);
});

test(
  'the command of the service runs a node, and its signal stops it cleanly',
  async () => {
    const folder = temporaryFolder('service');
    onTestFinished(() => folder.remove());
    const [port, controllerPort] = await freePorts(2);
    const configuration = textOf('config/server.properties')
      .replaceAll(':9092', `:${port}`)
      .replaceAll(':9093', `:${controllerPort}`);
    const file = join(folder.path, 'server.properties');
    writeFileSync(file, configuration);
    const command = /^ExecStart=(.*)$/m.exec(unit)![1]!;
    const [program, ...args] = command
      .replace(/^odradek/, join(projectRoot, bin['odradek']!))
      .replace('/etc/odradek/server.properties', file)
      .split(' ');
    const environment = found(/^Environment=(.*)$/gm, unit).map(each => each.split(/=(.*)/));
    const options = {
      cwd: folder.path,
      env: { ...process.env, ...Object.fromEntries(environment), XDG_CACHE_HOME: folder.path },
      timeoutMs: TEST_TIMEOUT_MS,
    };
    const format = ['storage', 'format', '--standalone', '-t', 'b2RyYWRlay10ZXN0LWNsdQ', '-c', file];
    await runCommand(join(projectRoot, bin['odradek']!), format, options);
    expect(existsSync(join(folder.path, 'data/node-1/meta.properties'))).toBe(true);
    let started = false;
    const server = startCommand(program!, args, {
      ...options,
      onLine: line => {
        if (!line.includes('"msg":"started"')) return;
        started = true;
        server.child.kill('SIGTERM');
      },
    });
    expect((await server.result).exitCode).toBe(0);
    expect(started).toBe(true);
  },
  TEST_TIMEOUT_MS,
);
