import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import { builtRelease, LAST_RELEASE } from '../../support/checkout/released-odradek.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { COMMIT, Engine, IMAGE } from './engine.ts';
import { type Container, Machine, type Service } from './machine.ts';

/* The image on volumes that are empty, lost, or written by another image. */

const engine = await Engine.start();
afterAll(() => engine.stop());

const CLIENT = 'localhost:9092';
const PORTS = ['9092:9092'];

async function stopAll(containers: Readonly<Record<string, Container>>): Promise<void> {
  const all = Object.values(containers);
  expect(await Promise.all(all.map(each => each.stop()))).toEqual(all.map(() => 0));
}

async function allReady<Containers extends Record<string, Container>>(
  starting: Promise<Containers>,
): Promise<Containers> {
  const containers = await starting;
  for (const each of Object.values(containers)) await each.logs(/"msg":"started"/);
  return containers;
}

async function refusalOf(container: Container): Promise<string> {
  expect(await container.ended(), container.log).toBe(1);
  return container.log;
}

describe('a single node', () => {
  test('opens the volume of an earlier release, and runs the commands of its image', async context => {
    const machine = new Machine(engine, context);
    const kafka = { ports: PORTS, volumes: ['data:/var/lib/odradek'] };
    const start = ['server', 'start', '/etc/odradek/server.properties'];
    const release = await builtRelease(LAST_RELEASE);
    const earlier = {
      ...kafka,
      volumes: [...kafka.volumes, `${release}:/opt/earlier:ro`],
      entrypoint: ['node', '/opt/earlier/bin/odradek.mjs'],
    };
    const services: Service[] = [
      { ...earlier, command: [...start, '--format-if-new'] },
      kafka,
      { ...kafka, command: start, environment: { KAFKA_NUM_PARTITIONS: 2 } },
    ];
    for (const [index, service] of services.entries()) {
      const running = await allReady(machine.up({ kafka: service }));
      await machine.produce(CLIENT, `${index}`);
      if (index === 2) {
        expect(await machine.consume(CLIENT)).toBe('0\n1\n2\n');
        expect((await running.kafka.exec(['odradek', 'topic', 'list'])).stdout).toContain('orders');
        expect((await running.kafka.exec(['odradek', '--version'])).stdout).toContain(`+0.g${COMMIT}`);
        expect(running.kafka.log).toMatch(/takes no keys from these variables.* KAFKA_NUM_PARTITIONS\n/);
      }
      await stopAll(running);
    }
    const { tool } = await machine.up({ tool: { command: ['storage', 'random-uuid'] } });
    expect([await tool.ended(), tool.log]).toEqual([0, expect.stringMatching(/^\S{22}\n$/)]);
  });

  test("opens the volume that Apache Kafka has written with its image's defaults", async context => {
    const machine = new Machine(engine, context);
    const volume = join(machine.folder, 'data');
    const settings = [
      'process.roles=broker,controller',
      'node.id=1',
      'controller.quorum.voters=1@localhost:9093',
      'listeners=PLAINTEXT://:9092,CONTROLLER://:9093',
      'advertised.listeners=PLAINTEXT://localhost:9092',
      'controller.listener.names=CONTROLLER',
      `log.dirs=${volume}`,
    ];
    machine.write({ 'apache.properties': settings.join('\n') });
    const path = join(machine.folder, 'apache.properties');
    const launch = await apacheKafka();
    await launch.format(path, '5L6g3nShT-eMCtK--X86sw', []);
    const { file, args } = launch.command(path, machine.folder);
    const apache = engine.spawnInNetwork([file, ...args], {
      allowedExitCodes: [143],
      timeoutMs: 250_000,
    });
    try {
      await machine.kcat(CLIENT, ['-L', '-m', '200'], { timeoutMs: 210_000 });
      await machine.produce(CLIENT, 'of Apache Kafka');
    } finally {
      apache.child.kill('SIGTERM');
      await apache.result;
    }

    const kafka = { ports: PORTS, volumes: ['./data:/tmp/kraft-combined-logs'] };
    expect(await refusalOf((await machine.up({ kafka })).kafka)).toMatch(/EACCES[\s\S]*chown/);
    await runCommand('chown', ['-R', '1000:1000', volume]);
    await allReady(machine.up({ kafka }));
    await machine.produce(CLIENT, 'of Odradek');
    expect(await machine.consume(CLIENT)).toBe('of Apache Kafka\nof Odradek\n');
  });

  test('keeps its records after a kill, and formats neither over data nor against ODRADEK_FORMAT', async context => {
    const machine = new Machine(engine, context);
    const kafka = { ports: PORTS, volumes: ['data:/var/lib/kafka'] };
    const never = { ...kafka, environment: { ODRADEK_FORMAT: 'never' } };
    expect(await refusalOf((await machine.up({ kafka: never })).kafka)).toContain('mount its volume');
    const first = await allReady(machine.up({ kafka }));
    await machine.produce(CLIENT, 'kept');
    await first.kafka.kill();
    const second = await allReady(machine.up({ kafka: never }));
    expect(await machine.consume(CLIENT)).toBe('kept\n');
    await stopAll(second);
    rmSync(join(machine.volume('data'), 'data/meta.properties'));
    expect(await refusalOf((await machine.up({ kafka })).kafka)).toContain('meta.properties is missing');
  });

  test.for(['/var/lib/kafka/data', '/kafka/logs', 'relative'])(
    'keeps its records in %s when compose creates it anew, without a volume in the file',
    async (path, context) => {
      const machine = new Machine(engine, context);
      const kafka = { ports: PORTS, environment: { KAFKA_LOG_DIRS: path } };
      await allReady(machine.up({ kafka }));
      await machine.produce(CLIENT, 'kept');
      await allReady(machine.up({ kafka }));
      expect(await machine.consume(CLIENT)).toBe('kept\n');
    },
  );

  test('takes over the anonymous volume of another image if the service lists its path', async context => {
    const machine = new Machine(engine, context);
    await engine.buildFromText('other:1', `FROM ${IMAGE}\nVOLUME /var/lib/kafka/data\n`);
    await allReady(machine.up({ kafka: { ports: PORTS, image: 'other:1' } }));
    await machine.produce(CLIENT, 'kept');
    await allReady(machine.up({ kafka: { ports: PORTS, volumes: ['/var/lib/kafka/data'] } }));
    expect(await machine.consume(CLIENT)).toBe('kept\n');
  });

  test.for([
    { volumes: ['data:/bitnami/kafka/data'] },
    { volumes: ['data:/bitnami/kafka/data'], user: '1001' },
    { user: '1001' },
  ])('can write with %j', async (service, context) => {
    const machine = new Machine(engine, context);
    await stopAll(await allReady(machine.up({ kafka: service })));
  });
});

describe('three voters', () => {
  function voter(id: number, more: object = {}): Service {
    return {
      hostname: `kafka-${id}`,
      networks: { default: { aliases: [`kafka-${id}`] } },
      ports: [`909${id}:909${id}`],
      volumes: [`data-${id}:/var/lib/odradek`],
      environment: {
        KAFKA_NODE_ID: id,
        KAFKA_PROCESS_ROLES: 'broker,controller',
        KAFKA_LISTENERS: `INSIDE://:9000,CONTROLLER://:9001,PLAINTEXT://:909${id}`,
        KAFKA_ADVERTISED_LISTENERS: `INSIDE://kafka-${id}:9000,PLAINTEXT://localhost:909${id}`,
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
        KAFKA_INTER_BROKER_LISTENER_NAME: 'INSIDE',
        KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
        KAFKA_CONTROLLER_QUORUM_VOTERS: '1@kafka-1:9001,2@kafka-2:9001,3@kafka-3:9001',
        KAFKA_DEFAULT_REPLICATION_FACTOR: 3,
        ...more,
      },
    };
  }
  const [a, b, c] = [voter(1), voter(2), voter(3)];

  test('begin no new cluster when two have lost their volumes, and replace one when they are told to', async context => {
    const machine = new Machine(engine, context);
    const first = await allReady(machine.up({ a, b, c }));
    await machine.produce(CLIENT, 'kept');
    // The last broker to stop is the only replica in sync, so its volume must not be the lost one.
    await stopAll({ c: first.c });
    await stopAll({ a: first.a, b: first.b });

    machine.emptyVolume('data-3');
    const waiting = await machine.up({ b: { ...b, volumes: ['other:/var/lib/odradek'] }, c });
    for (const each of Object.values(waiting)) await each.logs(/kafka-1:9001 cannot be reached/);
    await machine.up({ a });
    await waiting.b.logs(/kafka-1:9001 has run before/);
    expect(await waiting.b.stop()).toBe(0);
    expect(readdirSync(machine.volume('other'))).toEqual([]);

    await allReady(machine.up({ b }));
    expect(await refusalOf(waiting.c)).toMatch(/knows node 3[\s\S]*ODRADEK_FORMAT=always/);
    expect(readdirSync(machine.volume('data-3'))).toEqual([]);
    const replaced = await allReady(machine.up({ c: voter(3, { ODRADEK_FORMAT: 'always' }) }));
    await replaced.c.healthy();
    expect(await machine.consume('localhost:9093')).toBe('kept\n');
  });

  function dynamic(id: number, servers: string, more: object = {}): Service {
    const service = voter(id, { KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: servers, ...more });
    const { KAFKA_CONTROLLER_QUORUM_VOTERS: _, ...environment } = service.environment as Record<
      string,
      string
    >;
    return { ...service, environment };
  }

  test('format nothing while they name only each other and no first voters, and start as they advise', async context => {
    const machine = new Machine(engine, context);
    const waiting = Object.values(
      await machine.up({ a: dynamic(1, 'kafka-2:9001'), b: dynamic(2, 'kafka-1:9001') }),
    );
    for (const each of waiting) await each.logs(/none begins the quorum.*KAFKA_CONTROLLER_QUORUM_VOTERS/);
    expect(['data-1', 'data-2'].flatMap(name => readdirSync(machine.volume(name)))).toEqual([]);
    for (const each of waiting) await each.kill();
    const voters = { KAFKA_CONTROLLER_QUORUM_VOTERS: '1@kafka-1:9001,2@kafka-2:9001' };
    const withVoters = (id: number) =>
      voter(id, { KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: `kafka-${3 - id}:9001`, ...voters });
    await allReady(machine.up({ a: withVoters(1), b: withVoters(2) }));
  });

  test('keep their data when the first of a dynamic quorum begins anew, and take it back as they advise', async context => {
    const machine = new Machine(engine, context);
    const joins = { KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE: true };
    const [one, two, three] = [1, 2, 3].map(id => dynamic(id, 'kafka-1:9001', joins)) as [
      Service,
      Service,
      Service,
    ];
    const first = await allReady(machine.up({ a: one, b: two, c: three }));
    const logsOfOthers = async () => (await first.b.readLog()) + (await first.c.readLog());
    const voterCount = async (container: Container): Promise<number> => {
      const words = [
        'kafka-metadata-quorum',
        '--bootstrap-server',
        'kafka-2:9000',
        'describe',
        '--replication',
      ];
      return (await container.exec(words)).stdout.match(/\b(Leader|Follower)\b/g)!.length;
    };
    await context.expect.poll(() => voterCount(first.b), { timeout: 60_000 }).toBe(3);
    await machine.produce(CLIENT, 'kept');
    await first.a.kill();
    machine.emptyVolume('data-1');
    await context.expect.poll(logsOfOthers).toMatch(/became the active controller/);

    const empty = await allReady(machine.up({ a: one }));
    await context.expect.poll(logsOfOthers).toMatch(/begun the cluster anew/);
    await empty.a.kill();
    // The high watermark of a new leader can lag until the killed broker has left the ISR.
    await context.expect.poll(() => machine.consume(CLIENT)).toBe('kept\n');

    machine.emptyVolume('data-1');
    const all = 'kafka-1:9001,kafka-2:9001,kafka-3:9001';
    const advice = await refusalOf((await machine.up({ a: dynamic(1, all) })).a);
    const again = await allReady(machine.up({ a: dynamic(1, all, { ODRADEK_FORMAT: 'always' }) }));
    const commands = advice.slice(advice.indexOf('in its container')).match(/(?<=')odradek [^']+/g)!;
    expect(commands).toHaveLength(3);
    for (const text of commands)
      await again.a.exec([...text.split(' '), ...(text.includes('quorum') ? ['-b', 'kafka-2:9000'] : [])]);
    await context.expect.poll(() => voterCount(again.a), { timeout: 60_000 }).toBe(3);
  });

  test('take in a voter that comes late, unless it has another cluster id', async context => {
    const machine = new Machine(engine, context);
    const always = { ODRADEK_FORMAT: 'always' };
    const other = { CLUSTER_ID: 'MkU3OEVBNTcwNTJENDM2Qk' };
    const first = await machine.up({ a: voter(1, always) });
    await first.a.logs(/kafka-2/);
    // The second voter is silent, so the answers decide nothing.
    const early = await machine.up({ c: voter(3, { ...always, ...other }) });
    expect(await refusalOf(early.c)).toContain('same CLUSTER_ID');
    await allReady(machine.up({ b: voter(2, always) }));
    await allReady(Promise.resolve(first));
    const stranger = await machine.up({ c: voter(3, other) });
    expect(await refusalOf(stranger.c)).toContain('same CLUSTER_ID');
    await allReady(machine.up({ c }));
    await machine.produce('localhost:9093', 'first');
    expect(await machine.consume(CLIENT)).toBe('first\n');
  });
});
