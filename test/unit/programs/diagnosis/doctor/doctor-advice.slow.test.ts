import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import type { ConnectOptions, Network, Runtime } from '../../../../../src/common/runtime/runtime.ts';
import { WORKER_TASKS } from '../../../../../src/broker/server/wiring/worker-tasks.ts';
import type { Finding } from '../../../../../src/programs/diagnosis/doctor/finding.ts';
import { temporaryFolder } from '../../../../support/processes/broker-target.ts';
import { CertificateAuthority, type Issued } from '../../../../support/security/certificate-authority.ts';
import { freePort } from '../../../../support/processes/free-ports.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { TestCluster } from '../../../../support/in-process/test-cluster.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

/*
 * Each test makes a fault, reads the advice of `odradek doctor`, follows it, and then writes and reads a record. The
 * advice on versions is followed where a host is upgraded.
 */

type Properties = Readonly<Record<string, string>>;

const NAME = 'kafka.test';
const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const authority = new CertificateAuthority();

/** A network in which {@link NAME} is this machine, `CODE.test` fails with that code, and no other name is known. */
function runtimeWithNames(clockOffsetMs = 0): Runtime {
  const real = new NodeRuntime({ tasks: WORKER_TASKS });
  const isLocal = (host: string): boolean => [NAME, '127.0.0.1'].includes(host);
  const codeOf = (host: string): string => /^(e[a-z]+)\.test$/.exec(host)?.[1]?.toUpperCase() ?? 'ENOTFOUND';
  const failure = (host: string): Promise<never> =>
    Promise.reject(Object.assign(new Error(codeOf(host)), { code: codeOf(host) }));
  const network: Network = Object.assign(Object.create(real.network), {
    lookUp: async (host: string) =>
      isLocal(host) || codeOf(host) !== 'ENOTFOUND' ? ['127.0.0.1'] : failure(host),
    connect: (options: ConnectOptions) =>
      isLocal(options.host)
        ? real.network.connect({ ...options, host: '127.0.0.1', serverName: options.host })
        : failure(options.host),
  });
  const clock = {
    wallMs: () => real.clock.wallMs() + clockOffsetMs,
    monotonicMs: () => real.clock.monotonicMs(),
  };
  return { ...real, network, clock };
}

/** A broker at a port that stays when it is started with other properties, and a client of it. */
async function scene() {
  const folder = temporaryFolder('doctor');
  const port = await freePort();
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder.path, name), text);
    return join(folder.path, name);
  };
  const runtime = runtimeWithNames();
  let broker: TestBroker | undefined;
  onTestFinished(async () => {
    await broker?.close();
    folder.remove();
  });
  const tool = (words: string[], settings: string) =>
    runTool([...words, '--command-config', file('client.properties', settings)], { runtime });
  const problems = async (server: string, settings: string): Promise<Finding[]> => {
    const { stdout } = await tool(['doctor', server, '--json'], settings);
    return (JSON.parse(stdout).findings as Finding[]).filter(({ result }) => result !== 'ok');
  };
  const address = `${NAME}:${port}`;
  return {
    port,
    address,
    file,
    /** The listener `CLIENT` has the protocol; `advertised` is its address. */
    async start(
      { protocol = 'PLAINTEXT', advertised = address, ...properties }: Properties = {},
      clockOffsetMs = 0,
    ) {
      await broker?.close();
      broker = await TestBroker.start({
        runtime: runtimeWithNames(clockOffsetMs),
        properties: {
          listeners: `CLIENT://127.0.0.1:${port},PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0`,
          'advertised.listeners': `CLIENT://${advertised},PLAINTEXT://127.0.0.1:0`,
          'listener.security.protocol.map': `CLIENT:${protocol},PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT`,
          ...properties,
        },
      });
      return broker;
    },
    async advice(settings = '', server = address): Promise<string | undefined> {
      const found = await problems(server, settings);
      expect(found).toHaveLength(1);
      return found[0]!.advice;
    },
    async expectWell(settings = '', server = address): Promise<void> {
      expect(await problems(server, settings)).toEqual([]);
      await tool(['produce', 'orders', 'x', '-b', server], settings);
      expect((await tool(['consume', 'orders', '-n', '1', '-b', server], settings)).stdout).toBe('x\n');
    },
  };
}

describe('the advice on an address', () => {
  test('that a client was given leads to the broker', async () => {
    const { start, advice, expectWell, port } = await scene();
    expect(await advice()).toContain('is the broker running');
    const broker = await start();
    expect(await advice('', `kafak.test:${port}`)).toContain('Correct it');
    expect(await advice('', `etimedout.test:${port}`)).toContain('the address leads nowhere');
    expect(await advice('', `${NAME}:${broker.controllerPort}`)).toContain("a broker's listener");
    const other = createServer(socket =>
      socket
        .on('error', () => {})
        .end('HTTP/1.1 400\r\n\r\n')
        .resume(),
    );
    const otherPort = await freePort();
    await new Promise<void>(resolve => other.listen(otherPort, '127.0.0.1', resolve));
    onTestFinished(() => void other.close());
    expect(await advice('', `${NAME}:${otherPort}`)).toContain("does not speak Kafka's protocol");
    await expectWell();
  });

  test('that a broker advertises names advertised.listeners', async () => {
    const { start, advice, expectWell, port } = await scene();
    const stranger = await TestBroker.start({ runtime: runtimeWithNames() });
    onTestFinished(() => stranger.close());
    const wrong = [
      ...[stranger.port, stranger.controllerPort, await freePort()].map(other => `${NAME}:${other}`),
      ...['127.0.0.1', 'unknown.test', 'ehostunreach.test', 'enetunreach.test'].map(
        host => `${host}:${port}`,
      ),
    ];
    let suggested = '';
    for (const advertised of wrong) {
      await start({ advertised });
      const text = await advice();
      expect(text, advertised).toMatch(/advertised\.listeners of broker 1 .* such as \S+\.$/);
      suggested = /such as (\S+)\.$/.exec(text!)![1]!;
    }
    await start({ advertised: suggested });
    await expectWell();
  });

  test('at which another broker of the cluster answers names advertised.listeners', async () => {
    const cluster = await TestCluster.create({ roles: ['broker,controller', 'broker'] });
    onTestFinished(() => cluster.close());
    await Promise.all(cluster.nodes.map(node => node.server.start()));
    // A port forwarding that leads to the wrong broker.
    const real = new NodeRuntime();
    const network: Network = Object.assign(Object.create(real.network), {
      connect: (options: ConnectOptions) => real.network.connect({ ...options, port: cluster.node(1).port }),
    });
    const doctor = () => runTool(['doctor', cluster.node(1).bootstrap], { runtime: { ...real, network } });
    await expect
      .poll(async () => (await doctor()).stdout)
      .toMatch(/another broker answers[\s\S]*advertised\.listeners of broker 2/);
    expect((await runTool(['doctor', cluster.node(1).bootstrap])).exitCode).toBe(0);
  });
});

test('the advice on TLS leads from one fault to the next, and then to a connection', async () => {
  const { start, advice, expectWell, file } = await scene();
  const issue = (more = {}): Issued => authority.issue({ subject: [['CN', 'x']], hosts: [NAME], ...more });
  const startWith = ({ certificate, privateKey }: Issued, clockOffsetMs = 0) =>
    start(
      {
        protocol: 'SSL',
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.location': file('broker.pem', privateKey + certificate),
        'ssl.truststore.type': 'PEM',
        'ssl.truststore.location': file('ca.pem', authority.certificate),
        'ssl.client.auth': 'required',
      },
      clockOffsetMs,
    );
  let settings = 'security.protocol=SSL\n';
  await start();
  expect(await advice(settings)).toContain('set security.protocol to PLAINTEXT');
  await expectWell('security.protocol=PLAINTEXT\n');

  await startWith(issue({ hosts: ['other.test'] }));
  expect(await advice()).toContain('security.protocol=SSL');
  expect(await advice(settings)).toContain('ssl.truststore.location');
  settings += `ssl.truststore.location=${file('ca.pem', authority.certificate)}\n`;
  expect(await advice(settings)).toContain(`issue one for ${NAME}`);
  // A broker does not start with a certificate that has expired by its own clock.
  await startWith(issue({ notAfter: new Date(Date.now() - 1_000) }), -3_600_000);
  expect(await advice(settings)).toContain('Renew the certificate');
  await startWith(issue());
  expect(await advice(settings)).toContain('ssl.keystore.location');
  const own = issue();
  await expectWell(
    `${settings}ssl.keystore.location=${file('client.pem', own.privateKey + own.certificate)}\n`,
  );
});

test('the advice on logins leads to one', async () => {
  const { start, advice, expectWell } = await scene();
  await start({
    protocol: 'SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.client.plain.sasl.jaas.config': `${LOGIN} user_alice="secret";`,
  });
  const [, protocol, mechanism] = /(security\.protocol=\w+), sasl\.mechanism \((\w+)\)/.exec(
    (await advice())!,
  )!;
  const login = (password: string): string =>
    `${protocol}\nsasl.mechanism=${mechanism}\nsasl.jaas.config=${LOGIN} username="alice" password="${password}";\n`;
  expect(await advice(login('wrong'))).toContain('the password in sasl.jaas.config');
  await expectWell(login('secret'));
});

test('the advice on clocks ends the warning', async () => {
  const { start, advice, expectWell } = await scene();
  await start({}, 600_000);
  expect(await advice()).toContain('NTP');
  await start();
  await expectWell();
});
