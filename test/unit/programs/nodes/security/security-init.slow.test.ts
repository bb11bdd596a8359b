import { type ChildProcess, spawn } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  Kafka,
  type KafkaConfig,
  logLevel,
  ResourcePatternTypes,
} from 'kafkajs';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { freePorts } from '../../../../support/processes/free-ports.ts';
import { type CommandResult, runCommand } from '../../../../support/processes/run-command.ts';
import { builtFile } from '../../../../support/checkout/built-program.ts';

const PROGRAM = builtFile('programs/tools/odradek.js');

let root: string;
let running: ChildProcess | undefined;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'odradek-security-init-'));
  mkdirSync(join(root, 'nodes'));
});

afterEach(async () => {
  const child = running;
  running = undefined;
  if (child !== undefined && child.exitCode === null && child.signalCode === null) {
    const ended = new Promise(resolve => child.on('exit', resolve));
    // Asked a second time it ends its nodes at once.
    child.kill('SIGTERM');
    child.kill('SIGINT');
    await ended;
  }
  rmSync(root, { recursive: true, force: true });
});

function odradek(...args: string[]): Promise<CommandResult> {
  return runCommand(process.execPath, [PROGRAM, ...args], {
    cwd: root,
    allowedExitCodes: [1],
    timeoutMs: 30_000,
  });
}

async function writeNodes(count: number, more = ''): Promise<void> {
  const ports = await freePorts(2 * count);
  const ids = Array.from({ length: count }, (_, index) => index + 1);
  const voters = ids.map(id => `${id}@localhost:${ports[count + id - 1]}`).join(',');
  for (const id of ids) {
    const lines = [
      'process.roles=broker,controller',
      `node.id=${id}`,
      `listeners=PLAINTEXT://localhost:${ports[id - 1]},CONTROLLER://localhost:${ports[count + id - 1]}`,
      'controller.listener.names=CONTROLLER',
      count > 1
        ? `controller.quorum.voters=${voters}`
        : `controller.quorum.bootstrap.servers=localhost:${ports[1]}`,
      `log.dirs=data/node-${id}`,
      more,
    ];
    writeFileSync(join(root, 'nodes', `server-${id}.properties`), `${lines.join('\n')}\n`);
  }
}

/** Resolves with the output when `count` nodes have started. */
function startCluster(count: number, ...args: string[]): Promise<string> {
  const child = spawn(
    process.execPath,
    [PROGRAM, 'cluster', 'start', ...(args.length > 0 ? args : ['secure'])],
    {
      cwd: root,
      stdio: 'pipe',
    },
  );
  running = child;
  let text = '';
  return new Promise((resolve, reject) => {
    const take = (chunk: Buffer): void => {
      text += chunk.toString();
      if (text.split('\n').filter(line => /^\d \| .*"msg":"started"/.test(line)).length === count)
        resolve(text);
    };
    child.stdout.on('data', take);
    child.stderr.on('data', take);
    child.on('exit', code => reject(new Error(`it ended with ${code}: ${text}`)));
  });
}

async function topicsSeenBy(config: KafkaConfig): Promise<string[]> {
  const admin = new Kafka({ ...config, logLevel: logLevel.NOTHING, retry: { retries: 0 } }).admin();
  try {
    await admin.connect();
    return await admin.listTopics();
  } finally {
    await admin.disconnect();
  }
}

describe('odradek security init', { timeout: 60_000 }, () => {
  test('makes a cluster that only its users can use, from three plain configurations', async () => {
    await writeNodes(3);
    const result = await odradek('security', 'init', 'nodes', '--json');
    expect(result).toMatchObject({ exitCode: 0, stderr: '' });
    const { clients, admin: login } = JSON.parse(result.stdout);
    await startCluster(3);

    const config: KafkaConfig = { ...clients.kafkajs, logLevel: logLevel.NOTHING };
    const kafka = new Kafka(config);
    const admin = kafka.admin();
    await admin.connect();
    await admin.createTopics({ topics: [{ topic: 'events', replicationFactor: 3 }] });
    expect((await admin.describeCluster()).brokers.length).toBe(3);
    await admin.disconnect();
    const producer = kafka.producer();
    await producer.connect();
    // All replicas have it: brokers log in to each other.
    await producer.send({ topic: 'events', acks: -1, messages: [{ value: 'hello' }] });
    await producer.disconnect();

    const { brokers, ssl } = config;
    // A client keeps its login in the object that it is given: a copy of that one would log in by the right password.
    const loginBy = (password: string): NonNullable<KafkaConfig['sasl']> => ({
      mechanism: 'scram-sha-512',
      username: login.user,
      password,
    });
    const right = loginBy(login.password);
    expect(await topicsSeenBy({ brokers, ssl: ssl!, sasl: right })).toEqual(['events']);
    const wrong = loginBy(`${login.password}0`);
    await expect(topicsSeenBy({ brokers, ssl: ssl!, sasl: wrong })).rejects.toThrow('invalid credentials');
    await expect(topicsSeenBy({ brokers, ssl: ssl! })).rejects.toThrow('Closed connection');
    await expect(topicsSeenBy({ brokers })).rejects.toThrow('Closed connection');
    // Without the authority the certificates are not trusted.
    await expect(topicsSeenBy({ brokers, ssl: true, sasl: right })).rejects.toThrow(/certificate/);
  });

  test('makes a cluster of one node without fixed voters', async () => {
    await writeNodes(1);
    const result = await odradek('security', 'init', 'nodes/server-1.properties', '--json');
    const { clients } = JSON.parse(result.stdout);
    await startCluster(1);
    expect(await topicsSeenBy(clients.kafkajs)).toEqual([]);
  });

  test('makes a cluster whose users may do only what the admin allows', async () => {
    await writeNodes(1);
    const { clients } = JSON.parse((await odradek('security', 'init', 'nodes', '--json')).stdout);
    appendFileSync(
      join(root, 'secure/format.args'),
      '--add-scram\nSCRAM-SHA-512=[name=alice,password=secret]\n',
    );
    await startCluster(1);
    const admin = new Kafka({ ...clients.kafkajs, logLevel: logLevel.NOTHING }).admin();
    await admin.connect();
    await admin.createTopics({ topics: [{ topic: 'events' }, { topic: 'secrets' }] });
    const { brokers, ssl } = clients.kafkajs;
    const alice = (): KafkaConfig => ({
      ...{ brokers, ssl },
      sasl: { mechanism: 'scram-sha-512', username: 'alice', password: 'secret' },
    });
    expect(await topicsSeenBy(alice())).toEqual([]);
    await admin.createAcls({
      acl: [
        {
          resourceType: AclResourceTypes.TOPIC,
          resourceName: 'events',
          resourcePatternType: ResourcePatternTypes.LITERAL,
          principal: 'User:alice',
          host: '*',
          operation: AclOperationTypes.READ,
          permissionType: AclPermissionTypes.ALLOW,
        },
      ],
    });
    await admin.disconnect();
    expect(await topicsSeenBy(alice())).toEqual(['events']);
  });

  test('secures the nodes that cluster start is given with --secure, the first time', async () => {
    await writeNodes(1);
    const first = await startCluster(1, 'nodes', '--secure');
    const password = /password: "([0-9a-f]{32})"/.exec(first)![1]!;
    const brokers = [/clients: (\S+)/.exec(first)![1]!];
    const ssl = { ca: [readFileSync(join(root, 'data/secure/authority.pem'), 'utf8')] };
    const config = (): KafkaConfig => ({
      ...{ brokers, ssl },
      sasl: { mechanism: 'scram-sha-512', username: 'admin', password },
    });
    expect(await topicsSeenBy(config())).toEqual([]);
    const ended = new Promise(resolve => running!.on('exit', resolve));
    running!.kill('SIGTERM');
    await ended;
    expect(await startCluster(1, 'nodes', '--secure')).toContain('Using data/secure, made before');
    expect(await topicsSeenBy(config())).toEqual([]);
  });

  test('lets only their owner read files with secrets, and overwrites none', async () => {
    await writeNodes(1);
    const { stdout } = await odradek('security', 'init', 'nodes');
    const password = /password: "([0-9a-f]{32})"/.exec(stdout)![1]!;
    const contents = new Map(
      readdirSync(join(root, 'secure')).map(name => [name, readFileSync(join(root, 'secure', name), 'utf8')]),
    );
    expect(contents.get('admin.conf')).toContain(password);
    expect(contents.get('format.args')).not.toContain(password);
    for (const [name, content] of contents) {
      const isOpen = name === 'authority.pem';
      expect(statSync(join(root, 'secure', name)).mode & 0o777, name).toBe(isOpen ? 0o644 : 0o600);
      expect(isOpen && content.includes('PRIVATE KEY')).toBe(false);
    }
    const again = await odradek('security', 'init', 'nodes');
    expect(again).toMatchObject({ exitCode: 1, stdout: '' });
    expect(again.stderr).toBe(
      'secure/authority.key is there already, and nothing is overwritten: name another --directory\n',
    );
    for (const [name, content] of contents) {
      expect(readFileSync(join(root, 'secure', name), 'utf8')).toBe(content);
    }
  });

  test('formats storage with the users of format.args, as kafka-storage.sh does', async () => {
    await writeNodes(1);
    await odradek('security', 'init', 'nodes');
    const formatted = await odradek(
      ...['storage', 'format', '--standalone', '-c', 'secure/node-1.properties', '@secure/format.args'],
    );
    expect(formatted).toMatchObject({ exitCode: 0, stderr: '' });
    // Now the cluster has data: it gets a configuration for each step from plaintext to TLS.
    const again = await odradek('security', 'init', 'nodes', '--directory', 'other');
    expect(again.stdout).toContain('odradek security create-users --directory other --bootstrap-server');
    const idOf = (directory: string): string =>
      readFileSync(join(root, directory, 'format.args'), 'utf8').split('\n')[1]!;
    expect(idOf('other')).toBe(idOf('secure'));
    expect(readFileSync(join(root, 'other/step-1/node-1.properties'), 'utf8')).toMatch(
      /^listeners=PLAINTEXT:.*,SASL_SSL:/m,
    );
  });

  test('says why it cannot secure a configuration, and writes nothing', async () => {
    await writeNodes(1, 'ssl.keystore.location=own.pem');
    expect((await odradek('security', 'init', 'nodes')).stderr).toMatch(
      /^nodes\/server-1.properties: already has ssl.keystore.location \(line 7\)/,
    );
    expect((await odradek('security', 'init', 'none')).stderr).toBe('none: there is no such file\n');
    expect(existsSync(join(root, 'secure'))).toBe(false);
  });
});
