import { readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { builtRelease, LAST_RELEASE } from '../../support/checkout/released-odradek.ts';
import { ControlPlane } from './control-plane.ts';
import { CLIENT_IMAGE, Engine, IMAGE } from './engine.ts';
import { Kubelet, NETWORK } from './kubelet.ts';
import { folderOfClaim, type Pod } from './pod-containers.ts';

/* The Helm chart and the commands of CONTAINERS.md, with Kubernetes' own control plane and the image in Podman. */

vi.setConfig({ testTimeout: 600_000 });
const PATIENCE = { timeout: 240_000, interval: 500 };
const REPOSITORY = 'registry.example.com/odradek';
const BROKERS = [2, 1, 0].map(index => `kafka-broker-${index}`);
const CONTROLLERS = [2, 1, 0].map(index => `kafka-controller-${index}`);
const UPGRADE = 'helm upgrade kafka config/helm --reuse-values';
const WAIT = '--wait --timeout 10m';

const earlier = await builtRelease(LAST_RELEASE);
const engine = await Engine.start();
const plane = await ControlPlane.start(engine);
const kubelet = new Kubelet(engine, plane, {
  [`${REPOSITORY}:0.4.0`]: [IMAGE],
  [`${REPOSITORY}:0.5.0`]: [IMAGE],
  [`${REPOSITORY}:earlier`]: [`--volume=${earlier}:/opt/odradek:ro`, IMAGE],
});
await plane.openNamespace('default');
await kubelet.start();

/** The user's working directory. */
const home = temporaryFolder('chart');
symlinkSync(join(projectRoot, 'config'), join(home.path, 'config'));
afterAll(async () => {
  kubelet.close();
  await engine.stop();
  for (const folder of [home, plane.folder]) folder.remove();
});

beforeEach(({ onTestFailed }) => {
  kubelet.stops.length = 0;
  kubelet.logs.clear();
  kubelet.powerless.clear();
  onTestFailed(() => {
    for (const [name, log] of kubelet.logs) console.log(`${name}:\n${log.slice(-1500)}`);
  });
});

const run = (script: string) => Promise.race([plane.run(script, { cwd: home.path }), kubelet.failure]);
const inTurn = (...names: string[]) => names.map(name => ({ name, unready: [] }));

async function podsOf(namespace = 'default'): Promise<Pod[]> {
  return (await plane.ask<{ items: Pod[] }>('GET', `/api/v1/namespaces/${namespace}/pods`)).items;
}

const nodePods = async () => (await podsOf()).filter(pod => pod.spec.subdomain !== undefined);

async function logged(podPrefix: string, pattern: RegExp): Promise<void> {
  const logs = () => [...kubelet.logs].flatMap(([name, log]) => (name.startsWith(podPrefix) ? log : []));
  await expect.poll(() => logs().join(), PATIENCE).toMatch(pattern);
}

async function untilReady(): Promise<void> {
  for (const name of [...CONTROLLERS, ...BROKERS])
    await expect.poll(() => kubelet.get(name, '/readyz'), PATIENCE).toBe(200);
  await expect.poll(() => bootstrap(), PATIENCE).toHaveLength(3);
}

/** The addresses of the ready endpoints of `kafka:port`, as Kubernetes has computed them. */
async function bootstrap(port = 9092): Promise<string[]> {
  const path = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
  const { items } = await plane.ask<{
    items: {
      ports: { port: number }[] | null;
      endpoints: { addresses: string[]; conditions: { ready: boolean } }[];
    }[];
  }>('GET', `${path}?labelSelector=kubernetes.io/service-name=kafka`);
  return items
    .filter(({ ports }) => ports?.some(each => each.port === port))
    .flatMap(({ endpoints }) => endpoints.filter(each => each.conditions.ready))
    .map(({ addresses }) => addresses[0]!);
}

/** Runs a container beside the pods. */
async function client(words: readonly string[], input = ''): Promise<string> {
  const options = [
    '--rm',
    '--interactive',
    `--network=${NETWORK}`,
    `--volume=${home.path}/ca.crt:/ca.crt:ro`,
  ];
  return (await engine.podman(['run', ...options, ...words], { input })).stdout;
}

async function kcat(args: readonly string[], input = '', port = 9092): Promise<string> {
  const hosts = (await bootstrap(port)).map(address => `--add-host=kafka:${address}`);
  return await client([...hosts, CLIENT_IMAGE, 'kcat', '-b', `kafka:${port}`, ...args], input);
}

const produce = (topic: string) => kcat(['-P', '-t', topic, '-X', 'acks=all'], 'kept\n');
const consume = (topic: string) => kcat(['-C', '-t', topic, '-e', '-q']);

const authority = new CertificateAuthority();
const { certificate, privateKey } = authority.issue({
  subject: [['CN', 'kafka']],
  hosts: ['kafka', '*.kafka-broker.default.svc'],
});
for (const [name, text] of [
  ['ca.crt', authority.certificate],
  ['tls.crt', certificate],
  ['tls.key', privateKey],
  ['clients.yaml', snippetWith('^# clients.yaml')],
] as const)
  writeFileSync(join(home.path, name), text);

// No pod runs in these namespaces.
describe('Kubernetes accepts', () => {
  test.for(['kafka.example.com', '123', 'no', 'k'.repeat(41), 'k'.repeat(53)])(
    'the pods of the release %s, with odd names in all values',
    async release => {
      const namespace = String(1000 + release.length);
      const values = {
        secrets: ['a.b', 'a-b', 'a.b', 123, 'true', 's'.repeat(253)],
        listeners: { A_Long_Name_For_Clients: { port: 9095, protocol: 'SSL' } },
        brokers: { storageClass: '123' },
        podAnnotations: { 'prometheus.io/scrape': true, 'prometheus.io/port': 9404 },
        nodeSelector: { generation: 7 },
      };
      writeFileSync(join(home.path, 'odd.json'), JSON.stringify(values));
      await plane.openNamespace(namespace);
      await run(`helm install ${release} config/helm --namespace ${namespace} --values odd.json`);
      await expect.poll(() => podsOf(namespace), PATIENCE).toHaveLength(7);
    },
  );
});

test.for([
  ['controller.port=9094,listeners.controller.protocol=SSL', 'listeners.controller: a name'],
  ['a.port=9092,listeners.a.protocol=SSL', 'listeners.a.port: it must'],
  ['a.port=9094,listeners.a.protocol=TLS', 'listeners.a.protocol: it must'],
])('the chart refuses listeners.%s', async ([values, message]) => {
  await expect(run(`helm template config/helm --set listeners.${values}`)).rejects.toThrow(message);
});

// Each test goes on with the cluster that the test before it has left.
describe('a release', () => {
  test('is installed, and stops formatting its controllers', async () => {
    await run(snippetWith('^# Install the chart'));
    expect(kubelet.stops).toEqual(inTurn(...CONTROLLERS));
    expect(await bootstrap()).toHaveLength(3);
    await produce('orders');
  });

  test('stops no node for an upgrade while a broker is away, and then one at a time', async () => {
    kubelet.powerless.add('kafka-broker-0');
    await expect.poll(() => bootstrap(), PATIENCE).toHaveLength(2);
    const upgrade = run(snippetWith('^# Upgrade the release'));
    await logged('kafka-rollout', /waits for kafka-broker-0: the pod is ending/);
    await produce('orders');
    expect(kubelet.stops).toEqual([]);
    kubelet.powerless.clear();
    await upgrade;
    expect(kubelet.stops).toEqual(inTurn(...CONTROLLERS, 'kafka-broker-2', 'kafka-broker-1'));
    const images = (await nodePods()).map(pod => pod.spec.containers[0].image);
    expect(images).toEqual(Array(6).fill(`${REPOSITORY}:0.5.0`));
    expect(await consume('orders')).toBe('kept\nkept\n');
  });

  test('loses one broker to a wrong setting, and gets it back by a rollback', async () => {
    await run(`${UPGRADE} --set brokers.config.num.partitions=many`);
    await expect.poll(() => kubelet.stops, PATIENCE).toHaveLength(1);
    const ready = await run('kubectl get deployment kafka-rollout -o jsonpath={.status.readyReplicas}');
    expect(ready.stdout, 'a rollback would not wait').toBe('');
    await logged('kafka-broker-2', /num\.partitions/);
    await logged('kafka-rollout', /waits for kafka-broker-2: the pod is not ready/);
    await run(snippetWith('^# Roll the release back'));
    expect(kubelet.stops).toEqual(inTurn('kafka-broker-2'));
    expect(await kubelet.get('kafka-broker-2', '/readyz')).toBe(200);
  });

  test('gets a listener with TLS and SASL, whose Secret has a dot in its name', async () => {
    // Nothing enforces a network policy here, and the rollout must notice that.
    await run(snippetWith('^# Add the listener').replace(/ --wait.*/, ''));
    await logged('kafka-rollout', /port 9093 is still open/);
    expect(await bootstrap(9092)).toEqual([]);
    await run(`${UPGRADE} --set networkPolicy.enabled=false ${WAIT}`);
    expect(kubelet.stops).toEqual(inTurn(...CONTROLLERS, ...BROKERS));
    const scram = [
      '--entity-type=users',
      '--entity-name=alice',
      '--add-config=SCRAM-SHA-512=[password=secret]',
    ];
    await client([
      IMAGE,
      'kafka-configs.sh',
      `--bootstrap-server=${(await bootstrap())[0]}:9092`,
      '--alter',
      ...scram,
    ]);
    const login = ['security.protocol=SASL_SSL', 'sasl.mechanism=SCRAM-SHA-512', 'ssl.ca.location=/ca.crt'];
    const flags = [...login, 'sasl.username=alice', 'sasl.password=secret'].flatMap(each => ['-X', each]);
    const metadata = () => kcat([...flags, '-L'], '', 9094);
    await expect.poll(metadata, PATIENCE).toContain('kafka-broker-0.kafka-broker.default.svc:9094');
    expect(await kcat([...flags, '-C', '-t', 'orders', '-e', '-q'], '', 9094)).toBe('kept\nkept\n');
  });

  test('gets larger volumes without a restart', async () => {
    const uids = async () => (await nodePods()).map(pod => pod.metadata.uid);
    const before = await uids();
    await run(snippetWith('^# Enlarge the volumes'));
    const sizes = await run('kubectl get pvc -o jsonpath={..spec.resources.requests.storage}');
    expect(sizes.stdout).toBe('200Gi 200Gi 200Gi 5Gi 5Gi 5Gi');
    expect(await uids()).toEqual(before);
  });

  test('keeps its bootstrap address after a power loss from which one broker does not return', async () => {
    for (const name of [...CONTROLLERS, ...BROKERS]) kubelet.powerless.add(name);
    await expect.poll(() => bootstrap(), PATIENCE).toEqual([]);
    for (const name of [...CONTROLLERS, 'kafka-broker-0', 'kafka-broker-1']) kubelet.powerless.delete(name);
    await expect.poll(() => bootstrap(), PATIENCE).toHaveLength(2);
    await expect.poll(() => kcat(['-L']), PATIENCE).toMatch(/leader -1/);
    expect(await kubelet.get('kafka-broker-0', '/readyz')).toBe(503);
    expect(await kubelet.get('kafka-broker-0', '/readyz/clients')).toBe(200);
    kubelet.powerless.clear();
    await untilReady();
    expect(await consume('orders')).toBe('kept\nkept\n');
  });

  test('formats the lost volume of a controller only when it is told to, and stops no other before', async () => {
    kubelet.powerless.add('kafka-controller-0');
    await expect.poll(() => kubelet.get('kafka-controller-0', '/healthz'), PATIENCE).not.toBe(200);
    const volume = await folderOfClaim(plane, 'data-kafka-controller-0');
    rmSync(join(volume, 'data'), { recursive: true });
    kubelet.powerless.clear();
    await logged('kafka-controller-0', /not formatted|meta\.properties/);
    expect(readdirSync(volume, { recursive: true })).not.toContain('data/meta.properties');
    await run(`${UPGRADE} --set controllers.format=true ${WAIT}`);
    expect(kubelet.stops).toEqual(inTurn('kafka-controller-2', 'kafka-controller-1'));
    expect(await consume('orders')).toBe('kept\nkept\n');
  });

  test('is removed, and finds its volumes when the earlier chart installs it again', async () => {
    await run(`helm uninstall kafka ${WAIT}`);
    await expect.poll(() => podsOf(), PATIENCE).toEqual([]);
    const image = `--set image.repository=${REPOSITORY},image.tag=earlier`;
    await run(`helm install kafka ${earlier}/config/helm ${image} ${WAIT}`);
    await untilReady();
    expect(await consume('orders')).toBe('kept\nkept\n');
  });

  test('of the earlier chart is upgraded one node at a time', async () => {
    await run(snippetWith('^# Upgrade the release'));
    expect(kubelet.stops).toEqual(inTurn(...CONTROLLERS, ...BROKERS));
    expect(await consume('orders')).toBe('kept\nkept\n');
  });
});
