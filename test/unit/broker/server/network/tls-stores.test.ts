import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { X509Certificate } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type { KafkaConfig } from '../../../../../src/common/config/kafka-config.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import type { Runtime, Timer } from '../../../../../src/common/runtime/runtime.ts';
import { TlsStores } from '../../../../../src/broker/server/network/tls-stores.ts';
import { WORKER_TASKS } from '../../../../../src/broker/server/wiring/worker-tasks.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { CertificateAuthority } from '../../../../support/security/certificate-authority.ts';
import { readConfig } from '../../../../support/config/config-of-text.ts';

const authority = new CertificateAuthority();
let directory: string;
let logger: MemoryLogger;
let stores: TlsStores;
/** The next look at the files. */
let look: () => void;
let wallMs: number;
let disk: Runtime['disk'];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'odradek-tls-'));
  logger = new MemoryLogger();
  wallMs = Date.now();
  const node = new NodeRuntime({ tasks: WORKER_TASKS });
  disk = node.disk;
  const runtime: Runtime = {
    ...node,
    clock: { wallMs: () => wallMs, monotonicMs: () => wallMs },
    timers: {
      after(_delayMs, callback): Timer {
        look = callback;
        return { cancel() {} };
      },
      soon() {},
    },
  };
  stores = new TlsStores(runtime, logger);
});

afterEach(() => {
  stores.close();
  rmSync(directory, { recursive: true, force: true });
});

function issue(name: string, notAfter?: Date, hosts = ['h']): string {
  const issued = authority.issue({
    subject: [['CN', name]],
    hosts,
    ...(notAfter === undefined ? {} : { notAfter }),
  });
  return issued.privateKey + issued.certificate;
}

function store(name: string, content: string): string {
  const path = join(directory, name);
  writeFileSync(path, content);
  return path;
}

function configOf(location: string): KafkaConfig {
  return brokerConfig(`listeners=SSL://:9092,C://:9093,B://:9094
listener.security.protocol.map=SSL:SSL,C:PLAINTEXT,B:PLAINTEXT
inter.broker.listener.name=B
listener.name.ssl.ssl.keystore.location=${location}`);
}

/** The common name of the certificate that clients are shown. */
function shown(): string {
  const { subject } = new X509Certificate(stores.listener('SSL')!.settings().certificateChain!);
  return subject.replace('CN=', '');
}

test('a node starts with an expired certificate that only clients see, and takes no other expired one', async () => {
  const yesterday = new Date(wallMs - 86_400_000);
  const config = configOf(store('a.pem', issue('old', yesterday)));
  await stores.load(config);
  await stores.open(config, 'SSL');
  expect(logger.messages('error')).toContain('a listener starts with a certificate that its clients refuse');
  const replace = async (content: string): Promise<string> => {
    store('a.pem', content);
    look();
    look();
    await stores.update(config);
    return shown();
  };
  expect(await replace(issue('the renewed one'))).toBe('the renewed one');
  expect(await replace(issue('old', yesterday))).toBe('the renewed one');
  await expect(stores.check(configOf(store('b.pem', issue('old', yesterday))))).rejects.toThrow(
    'has expired',
  );
});

test('an authority that was appended to a key store as UTF-16 is not skipped in silence', async () => {
  const path = store('a.pem', issue('first'));
  appendFileSync(path, Buffer.from(`\ufeff${authority.certificate}`, 'utf16le'));
  await expect(stores.check(configOf(path))).rejects.toThrow('has a part in UTF-16');
});

describe('a key and a certificate in separate files', () => {
  const KEY = 'listener.name.ssl.ssl.keystore.key';
  const CHAIN = 'listener.name.ssl.ssl.keystore.certificate.chain';
  const references = (): Map<string, string> =>
    new Map([
      [KEY, `\${directory:${directory}:tls.key}`],
      [CHAIN, `\${file:${directory}/tls.crt}`],
    ]);

  function fileWith(values: ReadonlyMap<string, string>): KafkaConfig {
    const text = `process.roles=broker,controller
node.id=1
listeners=SSL://:9092,C://:9093
listener.security.protocol.map=SSL:SSL,C:PLAINTEXT
security.inter.broker.protocol=SSL
controller.listener.names=C
controller.quorum.voters=1@localhost:9093
config.providers=file,directory
${[...values].map(pair => pair.join('=')).join('\n')}`;
    return readConfig(text, { environment: {}, has: existsSync, readFile: readFileSync }).config!;
  }

  /** Writes a new key. Returns the function that writes its certificate. */
  function renewKey(name: string): () => void {
    const { privateKey, certificate } = authority.issue({ subject: [['CN', name]], hosts: ['host'] });
    store('tls.key', privateKey);
    return () => void store('tls.crt', certificate);
  }

  async function lookTwice(config: KafkaConfig): Promise<void> {
    look();
    look();
    await stores.update(config);
  }

  test.each([
    ['the file', () => fileWith(references())],
    ['dynamic values', () => fileWith(new Map()).withDynamic(new Map(), references())],
  ])('are read again when they are renewed, with references in %s', async (_origin, configure) => {
    renewKey('first')();
    const config = configure();
    await stores.load(config);
    const renewCertificate = renewKey('second');
    await lookTwice(config);
    expect(shown()).toBe('first');
    expect(logger.entries.at(-1)?.fields.reason).toMatch(/does not belong to its private key/);
    renewCertificate();
    await lookTwice(config);
    expect(shown()).toBe('second');
    logger.entries.length = 0;
    rmSync(join(directory, 'tls.crt'));
    store('tls.key', '');
    await lookTwice(config);
    expect(shown()).toBe('second');
    expect(logger.entries.map(({ fields }) => fields.reason)).toEqual([
      expect.stringMatching(/there is no file .*tls\.crt/),
      expect.stringMatching(/tls\.key is empty/),
    ]);
  });

  test('stay renewed when another TLS key changes', async () => {
    renewKey('first')();
    const config = fileWith(references());
    await stores.load(config);
    renewKey('second')();
    await lookTwice(config);
    const changed = config.withDynamic(new Map(), new Map([['listener.name.ssl.ssl.keystore.type', 'PEM']]));
    await stores.check(changed);
    await stores.update(changed);
    expect(shown()).toBe('second');
  });

  test('are not shown to a client that refers to them in a key that is not secret', async () => {
    renewKey('first')();
    const config = fileWith(references());
    await stores.load(config);
    const values = new Map([
      ['listener.name.ssl.ssl.keystore.type', `\${file:${store('other', 'hunter2')}}`],
    ]);
    const refusal = await stores.check(config.withDynamic(new Map(), values)).catch(error => error);
    expect(refusal.code).toBe(Errors.INVALID_REQUEST);
    expect(refusal.message).not.toContain('hunter2');
  });
});

describe('the certificates of a node', () => {
  test('come with an error where clients are asked for certificates and none is trusted', async () => {
    await stores.load(configOf(store('a.pem', issue('first'))));
    expect(logger.messages()).toEqual([]);
    await stores.update(configOf(`${join(directory, 'a.pem')}\nssl.client.auth=required`));
    expect(logger.messages('error')).toEqual([expect.stringContaining('refuses all client certificates')]);
  });

  test('are read again when their file has changed and is whole', async () => {
    const config = configOf(store('a.pem', issue('first')));
    await stores.load(config);
    expect(shown()).toBe('first');
    expect(stores.listener('C')).toBeUndefined();
    store('a.pem', `${issue('second')}\n\n`);
    look();
    await stores.update(config);
    expect(shown()).toBe('first');
    look();
    await stores.update(config);
    expect(shown()).toBe('second');
  });

  test('stay when the new ones cannot be used, which is said once', async () => {
    const config = configOf(store('a.pem', issue('first')));
    await stores.load(config);
    store('a.pem', 'nothing');
    for (let times = 0; times < 4; times++) {
      look();
      await stores.update(config);
    }
    expect(shown()).toBe('first');
    expect(logger.messages('error')).toEqual([
      'new keys and certificates cannot be used: the previous ones stay in use',
    ]);
    expect(logger.entries.at(-1)?.fields.reason).toMatch(/a\.pem .* in no format that is known/);
  });

  test('are read again when a file becomes readable', async () => {
    const config = configOf(store('a.pem', issue('first')));
    const denial = vi.spyOn(disk, 'openSync').mockImplementation(() => {
      throw new Error('EACCES');
    });
    await stores.load(config).finally(() => denial.mockRestore());
    look();
    look();
    await stores.update(config);
    expect(logger.messages('info')).toContain('new connections use new keys and certificates');
  });

  test('are those of another configuration', async () => {
    await stores.load(configOf(store('a.pem', issue('first'))));
    const settings = stores.client('SSL')!;
    const before = settings();
    await stores.update(configOf(store('b.pem', issue('second'))));
    expect(shown()).toBe('second');
    expect(settings()).not.toBe(before);
    await stores.update(configOf(join(directory, 'none.pem')));
    expect(shown()).toBe('second');
  });

  test('must have the names of those before, where they are set while the node runs and nothing else is allowed', async () => {
    const named = (file: string, name: string, hosts: string[]) => store(file, issue(name, undefined, hosts));
    await stores.load(configOf(named('a.pem', 'node', ['h', 'i'])));
    await stores.check(configOf(named('b.pem', 'node', ['j', 'i', 'h'])));
    const renamed = named('c.pem', 'other', ['h', 'i']);
    await expect(stores.check(configOf(renamed))).rejects.toMatchObject({
      code: Errors.INVALID_REQUEST,
      message: expect.stringMatching(
        /is for CN=other, and .* for CN=node; with ssl\.allow\.dn\.changes=true/,
      ),
    });
    await stores.check(configOf(`${renamed}\nlistener.name.ssl.ssl.allow.dn.changes=true`));
    const fewer = named('d.pem', 'node', ['h']);
    await expect(stores.check(configOf(fewer))).rejects.toThrow(
      /before: DNS:i; with ssl\.allow\.san\.changes/,
    );
    await stores.check(configOf(`${fewer}\nssl.allow.san.changes=true`));
  });

  test('may be missing in the file of a node if dynamic configuration has others', async () => {
    const missing = configOf(join(directory, 'none.pem'));
    await stores.load(missing);
    expect(logger.messages('error')).toEqual(['keys and certificates cannot be used']);
    await expect(stores.open(missing, 'SSL')).rejects.toThrow(/none\.pem .*it is not there/);
    await stores.open(configOf(store('a.pem', issue('dynamic'))), 'SSL');
    expect(shown()).toBe('dynamic');
  });

  test('are warned of once a day from 30 days before they expire', async () => {
    const day = 86_400_000;
    await stores.load(configOf(store('a.pem', issue('first', new Date(wallMs + 31.5 * day)))));
    expect(logger.entries).toEqual([]);
    const notices: unknown[] = [];
    for (let hours = 0; hours < 33 * 24; hours += 6) {
      look();
      wallMs += day / 4;
      for (const { level, fields } of logger.entries.splice(0)) notices.push(`${level} ${fields.days}`);
    }
    expect(notices.slice(0, 3)).toEqual(['warn 29', 'warn 28', 'warn 27']);
    const last = notices.indexOf('warn 0');
    expect(notices.slice(last, last + 2)).toEqual(['warn 0', 'error -1']);
  });
});

describe('the chain of a certificate', () => {
  const day = 86_400_000;

  test('is warned of and measured up to the trusted authority, without those that it does not need', async () => {
    const root = new CertificateAuthority('root', { notAfter: new Date(wallMs + 10.5 * day) });
    const team = new CertificateAuthority('team', { parent: root, notAfter: new Date(wallMs + 20.5 * day) });
    const notAfter = new Date(wallMs - 1_000);
    const beforeRenewal = new CertificateAuthority('root', { keyOf: root, notAfter });
    const trusted = [new CertificateAuthority('root', { notAfter }), beforeRenewal, root];
    const own = team.issue({ subject: [['CN', 'node']], hosts: ['h'] });
    const keys = store(
      'a.pem',
      own.privateKey + own.certificate + team.certificate + beforeRenewal.certificate,
    );
    const trust = store('trust.pem', trusted.map(each => each.certificate).join(''));
    await stores.load(configOf(`${keys}\nssl.truststore.location=${trust}`));
    const days = Array.from(stores.certificates(), each => [
      each.subject,
      Math.round((each.expiresMs - wallMs) / day - 0.3),
    ]);
    expect(days).toEqual([
      ['CN=node', 365],
      ['CN=team', 20],
      ['CN=root', 10],
    ]);
    expect(
      logger.entries.map(({ level, fields }) => `${level} ${fields.certificate} ${fields.days}`),
    ).toEqual(['warn CN=team 20', 'warn CN=root 10']);
  });

  test('is completed by the authority that has signed it, if two trusted ones have its name', async () => {
    const trust = store('trust.pem', new CertificateAuthority().certificate + authority.certificate);
    await stores.load(configOf(`${store('a.pem', issue('node'))}\nssl.truststore.location=${trust}`));
    expect(stores.listener('SSL')!.settings().certificateChain).toContain(authority.certificate);
  });
});

describe('new stores of a listener between nodes', () => {
  const next = new CertificateAuthority('next');
  const ofNext = (): string =>
    Object.values(next.issue({ subject: [['CN', 'first']], hosts: ['h'] })).join('');
  const nodeConfig = (keys: string): KafkaConfig =>
    brokerConfig(`listeners=SSL://h:9092,C://:9093
listener.security.protocol.map=SSL:SSL,C:PLAINTEXT
security.inter.broker.protocol=SSL
controller.quorum.voters=1@localhost:9093,2@other:9093
listener.name.ssl.ssl.keystore.location=${keys}
ssl.truststore.location=${join(directory, 'trust.pem')}`);
  const issuer = (): string =>
    new X509Certificate(stores.listener('SSL')!.settings().certificateChain!).issuer;

  test('are refused as a dynamic change if the node does not trust them', async () => {
    store('trust.pem', authority.certificate);
    await stores.load(nodeConfig(store('a.pem', issue('first'))));
    await expect(stores.check(nodeConfig(store('b.pem', ofNext())))).rejects.toMatchObject({
      code: Errors.INVALID_REQUEST,
      message: expect.stringContaining('the authority CN=next, which is not in the trust store'),
    });
  });

  test('wait as files until their authority is trusted', async () => {
    store('trust.pem', authority.certificate);
    const config = nodeConfig(store('a.pem', issue('first')));
    await stores.load(config);
    const replace = async (name: string, content: string): Promise<void> => {
      store(name, `${content}\n\n\n\n\n\n\n\n\n\n`);
      look();
      look();
      await stores.update(config);
    };
    await replace('a.pem', ofNext());
    expect(issuer()).toBe('CN=Test Authority');
    expect(logger.entries.at(-1)).toMatchObject({
      level: 'error',
      fields: { reason: expect.stringContaining('CN=next') },
    });
    await replace('trust.pem', authority.certificate + next.certificate);
    expect(issuer()).toBe('CN=next');
  });

  test('are taken if the previous ones did not trust themselves either, as where each node trusts only its peers', async () => {
    store('trust.pem', new CertificateAuthority('peer').certificate);
    await stores.load(nodeConfig(store('a.pem', issue('first'))));
    stores.tryHandshakes();
    await stores.refusesItself('SSL');
    expect(logger.messages('warn')).toEqual(['a TLS handshake of this node with itself fails']);
    await stores.check(nodeConfig(store('b.pem', ofNext())));
  });
});
