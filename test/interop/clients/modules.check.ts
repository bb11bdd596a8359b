import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { type Admin, Kafka, type KafkaConfig, logLevel, type Mechanism } from 'kafkajs';
import { Attribute, Change, Client } from 'ldapts';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../src/common/base/logger.ts';
import { SaslLogin } from '../../../src/common/client/connection/sasl-login.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { BrokerLaunch, BrokerProcess } from '../../support/processes/broker-process.ts';
import { launchOf, temporaryFolder } from '../../support/processes/broker-target.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { compileJava, fetchKcat, NEWEST_JAVA_CLIENT, runJava } from '../../support/clients/client-tools.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { atBroker, propertiesOf, snippetWith } from '../../support/manual/document-snippets.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { LDAP_ADMIN, LDAP_BASE, LdapServer } from '../../support/security/ldap-server.ts';
import { ONE_REPLICA } from '../../support/config/node-properties.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { recordSchema, TestRegistry } from '../../support/schemas/test-registry.ts';
import { ISSUER, TokenIssuer } from '../../support/security/token-issuer.ts';

/* Modules for logins and rights, with kcat and kafkajs. Each cluster has its controller in a process of its own. */

const SECURITY = 'org.apache.kafka.common.security';
const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' };

const folder = temporaryFolder('modules');
const modules = join(folder.path, 'modules');

beforeAll(() => {
  mkdirSync(modules);
  symlinkSync(join(projectRoot, 'node_modules'), join(modules, 'node_modules'));
  for (const name of ['ldap-logins.mjs', 'team-topics.mjs']) {
    copyFileSync(join(projectRoot, 'docs/examples', name), join(modules, name));
  }
  writeFileSync(join(modules, 'token-groups.mjs'), snippetWith('// modules/token-groups.mjs'));
});

afterAll(() => folder.remove());

type Properties = Record<string, string>;

/** The keys of a snippet, for modules in the folder of this check. */
function keysOf(snippet: string): Properties {
  return propertiesOf(snippet.replaceAll('=modules/', `=${modules}/`));
}

interface Nodes {
  readonly broker: BrokerProcess;
  readonly controller: BrokerProcess;
  /** The addresses of the listeners CLIENTS, with SASL, and CERTS, with certificates. */
  readonly clients: string;
  readonly certificates: string;
  dispose(): Promise<void>;
}

const authority = new CertificateAuthority();

/** Starts a controller, and a broker that logs in to it by PLAIN. At `broker.bootstrap`, anybody is a super user. */
async function startNodes(
  name: string,
  keys: { readonly all: Properties; readonly broker: Properties },
  launches: { readonly controller?: BrokerLaunch; readonly broker?: BrokerLaunch } = {},
): Promise<Nodes> {
  const port = await freePort();
  const [clients, certificates] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const all = {
    'listener.security.protocol.map':
      'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CERTS:SSL,CONTROLLER:SASL_PLAINTEXT',
    'advertised.listeners': null,
    'inter.broker.listener.name': 'PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.controller.plain.sasl.jaas.config': `${SECURITY}.plain.PlainLoginModule required username="node" password="own" user_node="own";`,
    'super.users': 'User:node;User:ANONYMOUS',
    'delegation.token.secret.key': 'a secret',
    'auto.create.topics.enable': 'false',
    'offsets.topic.num.partitions': '1',
    ...AUTHORIZER,
    ...keys.all,
  };
  const own = authority.issue({ subject: [['CN', 'broker']], hosts: ['127.0.0.1'] });
  const [keyFile, trustFile] = [join(folder.path, `${name}.pem`), join(folder.path, 'authority.pem')];
  writeFileSync(keyFile, own.privateKey + own.certificate);
  writeFileSync(trustFile, authority.certificate);
  const properties = {
    listeners: `PLAINTEXT://127.0.0.1:${port},CLIENTS://${clients},CERTS://${certificates}`,
    'initial.broker.registration.timeout.ms': '150000',
    'ssl.keystore.location': keyFile,
    'ssl.truststore.location': trustFile,
    'ssl.client.auth': 'required',
    ...keys.broker,
  };
  const cluster = await ClusterProcess.create({
    workDirectory: join(folder.path, name),
    nodes: [
      { id: 9, roles: ['controller'], launch: launches.controller ?? odradek() },
      { id: 1, roles: ['broker'], launch: launches.broker ?? odradek(), port, properties },
    ],
    baseProperties: ONE_REPLICA,
    properties: all,
  });
  const dispose = () => cluster.dispose();
  try {
    await cluster.start();
  } catch (error) {
    await dispose();
    throw error;
  }
  return {
    broker: cluster.node(1).process,
    controller: cluster.node(9).process,
    clients,
    certificates,
    dispose,
  };
}

/** A client of kafkajs that is logged in until the test ends. It gives up at the first refusal. */
async function adminAt(address: string, security: Pick<KafkaConfig, 'sasl' | 'ssl'> = {}): Promise<Admin> {
  const patience = { connectionTimeout: 30_000, authenticationTimeout: 30_000, retry: { retries: 0 } };
  const admin = new Kafka({
    brokers: [address],
    logLevel: logLevel.NOTHING,
    ...patience,
    ...security,
  }).admin();
  onTestFinished(() => admin.disconnect());
  await admin.connect();
  return admin;
}

function plain(username: string, password = 'secret'): Pick<KafkaConfig, 'sasl'> {
  return { sasl: { mechanism: 'plain', username, password } };
}

/** `ok`, or the name of the error with which a request or its first topic has failed. */
function outcomeOf(work: Promise<unknown>): Promise<string> {
  type Failure = { type?: string; name: string; errors?: Failure[]; cause?: Failure };
  const nameOf = ({ type, name, errors, cause }: Failure): string => {
    const inner = errors?.[0] ?? cause;
    return type ?? (inner === undefined ? name : nameOf(inner));
  };
  return work.then(() => 'ok', nameOf);
}

function create(admin: Admin, topic: string): Promise<string> {
  return outcomeOf(admin.createTopics({ topics: [{ topic }], waitForLeaders: false }));
}

/** Runs a line with the project's own tools, and returns its output. */
async function runTool(line: string, allowedExitCodes: number[] = []): Promise<string> {
  const env = { ...process.env, PATH: `${join(projectRoot, 'bin')}:${process.env['PATH']}` };
  return (await runCommand('sh', ['-e', '-c', line], { env, allowedExitCodes })).stdout;
}

function logOf({ logFile }: BrokerProcess): string {
  return readFileSync(logFile, 'utf8');
}

const REFUSED = 'KafkaJSSASLAuthenticationError';
const DENIED = 'TOPIC_AUTHORIZATION_FAILED';

describe('the examples with OpenLDAP', () => {
  const [PEOPLE, GROUPS] = [`ou=people,${LDAP_BASE}`, `ou=groups,${LDAP_BASE}`];
  const ODD_NAME = 'o,(d)*d\\ü';
  const dnOf = (user: string): string => `uid=${user.replace(/[,\\]/g, '\\$&')},${PEOPLE}`;
  let ldap: LdapServer;
  let nodes: Nodes;

  beforeAll(async () => {
    ldap = await LdapServer.start(join(folder.path, 'ldap'));
    await ldap.asAdmin(async client => {
      await client.add(LDAP_BASE, { objectClass: 'domain' });
      for (const dn of [PEOPLE, GROUPS]) await client.add(dn, { objectClass: 'organizationalUnit' });
      for (const user of ['alice', 'bob', 'dora', ODD_NAME]) {
        await client.add(dnOf(user), {
          objectClass: ['account', 'simpleSecurityObject'],
          userPassword: 'secret',
        });
      }
      const members = { sales: ['alice', 'dora', ODD_NAME], analysts: ['bob'] };
      for (const [group, users] of Object.entries(members)) {
        await client.add(`cn=${group},${GROUPS}`, { objectClass: 'groupOfNames', member: users.map(dnOf) });
      }
    });
    const env = {
      ...process.env,
      LDAP_URL: ldap.url,
      LDAP_PEOPLE: PEOPLE,
      LDAP_GROUPS: GROUPS,
      LDAP_READER: LDAP_ADMIN.dn,
      LDAP_READER_PASSWORD: LDAP_ADMIN.password,
    };
    const launch: BrokerLaunch = {
      ...odradek(),
      command: (...args) => ({ ...odradek().command(...args), env }),
    };
    const broker = {
      ...keysOf(snippetWith('password.module=modules/ldap-logins.mjs')),
      'listener.name.clients.sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
      'connections.max.reauth.ms': '15000',
    };
    const all = keysOf(snippetWith('authorizer.module=modules/team-topics.mjs'));
    nodes = await startNodes('ldap', { all, broker }, { broker: launch });
  });

  afterAll(async () => {
    await nodes?.dispose();
    await ldap?.dispose();
  });

  async function kcat(user: string, password: string, args: string[], input = ''): Promise<string> {
    const settings = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN', `sasl.username=${user}`];
    const options = [...settings, `sasl.password=${password}`].flatMap(each => ['-X', each]);
    const all = ['-b', nodes.clients, ...options, ...args];
    const { stdout, stderr } = await runCommand(await fetchKcat(), all, { input, allowedExitCodes: [1] });
    return stdout + stderr;
  }

  test('let in the users of the directory, by their exact names and passwords only', async () => {
    const logIn = (user: string, password?: string) =>
      outcomeOf(adminAt(nodes.clients, plain(user, password)));
    expect(await logIn('alice')).toBe('ok');
    expect(await create(await adminAt(nodes.clients, plain(ODD_NAME)), 'sales.odd')).toBe('ok');
    // The directory itself accepts an empty password.
    const client = new Client({ url: ldap.url });
    await client.bind(dnOf('alice'), '');
    await client.unbind();
    expect(await logIn('alice', '')).toBe(REFUSED);
    const strangers = ['ALICE', 'alice ', 'al*', '*', 'x)(uid=alice', dnOf('alice')];
    expect(await Promise.all(strangers.map(user => logIn(user)))).toEqual(strangers.map(() => REFUSED));
    expect(await logIn('alice', 'wrong')).toBe(REFUSED);
    expect(logOf(nodes.broker)).not.toContain('does not work as it should');
  });

  test('give a team its topics, also at the controller', async () => {
    const [alice, bob] = [
      await adminAt(nodes.clients, plain('alice')),
      await adminAt(nodes.clients, plain('bob')),
    ];
    expect(await create(alice, 'sales.audit')).toBe('ok');
    expect(await create(bob, 'sales.other')).toBe(DENIED);
    await runTool(
      `kafka-acls.sh --bootstrap-server ${nodes.broker.bootstrap} --add --allow-principal Group:sales --operation Delete --topic sales.audit`,
    );
    expect(await outcomeOf(alice.deleteTopics({ topics: ['sales.audit'] }))).toBe(DENIED);
    expect(logOf(nodes.controller)).toMatch(/User:alice.*Delete Topic.*ModuleDeny/);
    await expect.poll(() => alice.listTopics()).toContain('sales.audit');
    expect(await bob.listTopics()).toEqual([]);
    expect(
      await kcat('alice', 'secret', ['-P', '-t', 'sales.audit', '-X', 'enable.idempotence=true'], 'one\n'),
    ).toBe('');
    expect(await kcat('alice', 'secret', ['-C', '-t', 'sales.audit', '-e', '-q'])).toBe('one\n');
    expect(await kcat('bob', 'secret', ['-C', '-t', 'sales.audit', '-e'])).toContain(
      'Topic authorization failed',
    );
  });

  test('apply the ACLs of a group to its members', async () => {
    const { bootstrap } = nodes.broker;
    expect(await create(await adminAt(bootstrap), 'orders')).toBe('ok');
    await runTool(atBroker(snippetWith('--allow-principal Group:analysts'), bootstrap));
    await runCommand(await fetchKcat(), ['-b', bootstrap, '-P', '-t', 'orders'], { input: 'two\n' });
    const asGroup = ['-G', 'reports', '-o', 'beginning', '-c', '1', '-q', 'orders'];
    expect(await kcat('bob', 'secret', asGroup)).toBe('two\n');
    expect(await kcat('alice', 'secret', ['-C', '-t', 'orders', '-e'])).toContain(
      'Topic authorization failed',
    );
    const why = `odradek.mjs acl why -b ${bootstrap} --principal User:bob --operation Read --topic orders`;
    expect(await runTool(why, [1])).toContain(
      'With principal.module and authorizer.module, the brokers may decide',
    );
  });

  test("give a delegation token its owner's groups", async () => {
    const file = join(folder.path, 'alice.properties');
    const login = `${SECURITY}.plain.PlainLoginModule required username="alice" password="secret";`;
    writeFileSync(
      file,
      `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=${login}\n`,
    );
    const printed = await runTool(
      `kafka-delegation-tokens.sh --bootstrap-server ${nodes.clients} --command-config ${file} --create --max-life-time-period -1`,
    );
    const [, id, hmac] = /^(\S+) +(\S+==) +User:alice/m.exec(printed)!;
    const module = join(folder.path, 'token.mjs');
    writeFileSync(module, `${snippetWith('function delegationToken')}export { delegationToken };\n`);
    const { delegationToken } = (await import(pathToFileURL(module).href)) as {
      delegationToken(id: string, hmac: string): Mechanism;
    };
    const job = await adminAt(nodes.clients, { sasl: delegationToken(id!, hmac!) });
    expect([await create(job, 'sales.job'), await create(job, 'other.job')]).toEqual(['ok', DENIED]);
  });

  test('decide who may register a schema', async () => {
    const login = new SaslLogin(new NodeRuntime(), silentLogger, {
      mechanism: 'PLAIN',
      user: 'dora',
      password: 'secret',
    });
    const grant = `kafka-acls.sh --bootstrap-server ${nodes.broker.bootstrap} --add --allow-principal User:dora`;
    await runTool(`${grant} --operation All --topic _schemas --group schema-registry`);
    const registry = await TestRegistry.start(nodes.clients, {
      security: { sasl: login },
      mechanisms: ['PLAIN'],
    });
    onTestFinished(() => registry.close());
    const register = async (credentials: string): Promise<number> => {
      const headers = { authorization: `Basic ${btoa(credentials)}` };
      const body = { schema: recordSchema('Lead') };
      return (await registry.ask('POST', '/subjects/sales.leads-value/versions', body, headers)).status;
    };
    expect([await register('alice:secret'), await register('bob:secret'), await register('bob:no')]).toEqual([
      200, 403, 401,
    ]);
  });

  test('take a group from an open connection when it logs in again', async () => {
    const logged = logOf(nodes.broker).length;
    const dora = await adminAt(nodes.clients, plain('dora'));
    expect(await dora.listTopics()).toContain('sales.audit');
    const modification = new Attribute({ type: 'member', values: [dnOf('dora')] });
    await ldap.asAdmin(client =>
      client.modify(`cn=sales,${GROUPS}`, new Change({ operation: 'delete', modification })),
    );
    await expect.poll(() => dora.listTopics(), { interval: 500 }).not.toContain('sales.audit');
    expect(logOf(nodes.broker).slice(logged)).not.toContain('the session has ended');
  });

  test('apply the DENY of a group to the members of its nested groups, which may form a cycle', async () => {
    const nesting = {
      interns: [dnOf('bob'), `cn=guests,${GROUPS}`],
      temps: [`cn=interns,${GROUPS}`],
      guests: [`cn=temps,${GROUPS}`],
    };
    await ldap.asAdmin(async client => {
      for (const [group, member] of Object.entries(nesting))
        await client.add(`cn=${group},${GROUPS}`, { objectClass: 'groupOfNames', member });
    });
    await runTool(
      `kafka-acls.sh --bootstrap-server ${nodes.broker.bootstrap} --add --allow-principal 'User:*' --deny-principal Group:guests --operation Create --topic inner`,
    );
    expect(await create(await adminAt(nodes.clients, plain('bob')), 'inner')).toBe(DENIED);
    expect(await create(await adminAt(nodes.clients, plain('alice')), 'inner')).toBe('ok');
  });

  test('let a Java consumer go on after an outage of the directory', async () => {
    await compileJava('first-record', NEWEST_JAVA_CLIENT);
    const admin = await adminAt(nodes.broker.bootstrap);
    expect(await create(admin, 'sales.outage')).toBe('ok');
    const logged = logOf(nodes.broker).length;
    const consumer = runJava('first-record', NEWEST_JAVA_CLIENT, [
      nodes.clients,
      'sales.outage',
      'alice',
      'secret',
    ]);
    await expect
      .poll(async () => (await admin.describeGroups(['sales.outage']).catch(() => {}))?.groups[0]?.state, {
        timeout: 180_000,
        interval: 500,
      })
      .toBe('Stable');
    await ldap.kill();
    await expect
      .poll(() => logOf(nodes.broker).slice(logged), { interval: 500 })
      .toContain('password.module has failed');
    await setTimeout(6_000);
    await ldap.start();
    await runCommand(await fetchKcat(), ['-b', nodes.broker.bootstrap, '-P', '-t', 'sales.outage'], {
      input: 'later\n',
    });
    expect((await consumer).stdout).toContain('later');
  });

  test('refuse logins while the directory is silent, and the cluster goes on', async () => {
    ldap.pause();
    expect(await outcomeOf(adminAt(nodes.clients, plain('alice')))).toBe(REFUSED);
    expect(logOf(nodes.broker)).toMatch(
      /clients\.password\.module.*ldap-logins\.mjs.*does not work as it should/,
    );
    expect(await create(await adminAt(nodes.broker.bootstrap), 'meanwhile')).toBe('ok');
    ldap.resume();
    expect(await outcomeOf(adminAt(nodes.clients, plain('alice')))).toBe('ok');
  });
});

test.each<[string, Properties, Properties]>([
  [
    'authorizer.module',
    { 'allow.everyone.if.no.acl.found': 'true' },
    { 'authorizer.module': join(modules, 'team-topics.mjs') },
  ],
  ['authorizer.class.name', { 'authorizer.class.name': '' }, AUTHORIZER],
])('a controller without the %s of the broker serves only super users', async (key, all, own) => {
  const users = {
    'listener.name.clients.plain.sasl.jaas.config': `${SECURITY}.plain.PlainLoginModule required user_ops="secret";`,
  };
  const nodes = await startNodes(key, { all, broker: { ...own, ...users } });
  onTestFinished(() => nodes.dispose());
  expect(await create(await adminAt(nodes.broker.bootstrap), 'sales.audit')).toBe('ok');
  const ops = await adminAt(nodes.clients, plain('ops'));
  expect(await outcomeOf(ops.deleteTopics({ topics: ['sales.audit'] }))).toBe('CLUSTER_AUTHORIZATION_FAILED');
  await expect
    .poll(() => logOf(nodes.controller))
    .toContain(`the broker has ${key} and controller 9 does not`);
});

describe('modules with faults', () => {
  const file = join(projectRoot, 'test/interop/clients/modules/faulty.mjs');
  const FAULTS = {
    throws: 'it threw: Error: the directory is on fire',
    lies: 'it (must return true or false|returned a wrong value)',
    hangs: '(it did not answer within 5 s|it must return true or false)',
    loops: 'it did not return within 500 ms',
  };
  let nodes: Nodes;

  beforeAll(async () => {
    const all = { 'password.module': file, 'principal.module': file, 'authorizer.module': file };
    nodes = await startNodes('faulty', { all, broker: {} });
    await runTool(
      `for topic in open of-carol; do odradek.mjs topic create $topic -b ${nodes.broker.bootstrap}; done`,
    );
  });

  afterAll(() => nodes?.dispose());

  const cases = Object.entries(FAULTS).flatMap(([fault, problem]) =>
    Object.entries({ check: 'password', map: 'principal', authorize: 'authorizer' }).map(
      ([method, kind]) => ({
        name: `${method}-${fault}`,
        key: `${kind}.module`,
        problem,
      }),
    ),
  );
  test.each(cases)(
    '$name: the client is denied, the log names the module, and others are served',
    async each => {
      const { name, key, problem } = each;
      const ask = async (user: string, topic: string) =>
        (await adminAt(nodes.clients, plain(user))).fetchTopicMetadata({ topics: [topic] });
      const isOfRequest = key === 'authorizer.module';
      const faulty = outcomeOf(ask(name, isOfRequest ? name : 'open'));
      expect(await outcomeOf(ask('healthy', 'open'))).toBe('ok');
      if (name.endsWith('-hangs') && !isOfRequest)
        expect(await Promise.race([faulty, 'waits'])).toBe('waits');
      expect(await faulty).toBe(isOfRequest ? DENIED : REFUSED);
      await expect
        .poll(() => logOf(nodes.broker))
        .toMatch(new RegExp(`${key}.*faulty\\.mjs.*${problem}.*does not work as it should`));
    },
  );

  test('map a certificate to a principal and groups, or close its connection', async () => {
    const topicsOf = async (name: string, unit: string) => {
      const subject = [
        ['OU', unit],
        ['CN', name],
      ] as const;
      const { certificate: cert, privateKey: key } = authority.issue({ subject });
      return (
        await adminAt(nodes.certificates, { ssl: { ca: authority.certificate, cert, key } })
      ).listTopics();
    };
    expect((await topicsOf('carol', 'sales')).sort()).toEqual(['of-carol', 'open']);
    expect(await topicsOf('carol', 'support')).toEqual(['open']);
    await expect(topicsOf('map-lies', 'sales')).rejects.toThrow(/Closed connection|ECONNRESET/);
    expect(logOf(nodes.broker)).toContain('a client certificate is refused');
  });

  test("are not asked about the nodes' own logins", () => {
    expect(logOf(nodes.controller)).toContain('loaded a module');
    expect(logOf(nodes.controller)).not.toContain('has reached the module');
  });
});

describe.each(['odradek', 'apache-kafka-4.4.0'] as const)(
  "Strimzi's handlers, with a controller of %s",
  name => {
    const issuer = new TokenIssuer();
    let nodes: Nodes;

    beforeAll(async () => {
      const options = `oauth.jwks.endpoint.uri="${await issuer.listen()}/keys" oauth.valid.issuer.uri="${ISSUER}"`;
      const broker = {
        'listener.name.clients.sasl.enabled.mechanisms': 'OAUTHBEARER',
        'listener.name.clients.oauthbearer.sasl.jaas.config': `${SECURITY}.oauthbearer.OAuthBearerLoginModule required ${options} oauth.username.claim="preferred_username";`,
        'listener.name.clients.oauthbearer.sasl.server.callback.handler.class':
          'io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler',
        'principal.builder.class': 'io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder',
        'principal.module': join(modules, 'token-groups.mjs'),
      };
      nodes = await startNodes(name, { all: {}, broker }, { controller: await launchOf(name) });
    });

    afterAll(async () => {
      await nodes?.dispose();
      issuer.close();
    });

    test("let a command log in with Strimzi's options", async () => {
      const [tokenFile, file] = [join(folder.path, 'token'), join(folder.path, 'strimzi.properties')];
      writeFileSync(
        tokenFile,
        await issuer.token('id', { typ: 'Bearer', preferred_username: 'erin', tenant: 'shop' }),
      );
      writeFileSync(
        file,
        `security.protocol=SASL_PLAINTEXT
sasl.mechanism=OAUTHBEARER
sasl.login.callback.handler.class=io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler
sasl.jaas.config=${SECURITY}.oauthbearer.OAuthBearerLoginModule required oauth.access.token.location="${tokenFile}";`,
      );
      const printed = await runTool(
        `kafka-cluster.sh cluster-id --bootstrap-server ${nodes.clients} --config ${file}`,
      );
      expect(printed).toContain('Cluster ID: ');
    });

    test("let tokens in, and their groups count at Odradek's controllers only", async () => {
      const logIn = async (user: string, claims = {}) => {
        const usual = { typ: 'Bearer', preferred_username: user, tenant: 'shop', roles: ['ops'] };
        const value = await issuer.token('id', { ...usual, ...claims });
        return adminAt(nodes.clients, {
          sasl: { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value }) },
        });
      };
      const allow = `kafka-acls.sh --bootstrap-server ${nodes.broker.bootstrap} --add --operation Create --allow-principal`;
      await runTool(`${allow} User:sso-erin --topic by-name; ${allow} Group:ops --topic by-group`);
      const erin = await logIn('erin');
      expect(await create(erin, 'by-name')).toBe('ok');
      expect(await create(erin, 'by-group')).toBe(name === 'odradek' ? 'ok' : DENIED);
      expect(await outcomeOf(logIn('erin', { tenant: 'other' }))).toBe(REFUSED);
      expect(await outcomeOf(logIn('erin', { typ: 'ID' }).then(admin => admin.listTopics()))).not.toBe('ok');
    });
  },
);

test('config check points to the module for each Java class', async () => {
  const file = join(folder.path, 'java.properties');
  const node = `${readFileSync(join(projectRoot, 'config/server.properties'), 'utf8')}\n`;
  const check = (lines: string): Promise<string> => {
    writeFileSync(file, node + lines);
    return runTool(`odradek.mjs config check ${file}`, [1]);
  };
  const first = await check(
    'authorizer.class.name=com.example.Rights\nprincipal.builder.class=com.example.Names',
  );
  expect(first).toMatch(/^error: .*com\.example\.Rights.*authorizer\.module names a module/m);
  expect(first).toMatch(/^error: .*com\.example\.Names.*principal\.module names a module/m);
  const second = await check(`listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
sasl.enabled.mechanisms=PLAIN
listener.name.plaintext.plain.sasl.jaas.config=com.example.LdapLoginModule required;
listener.name.plaintext.plain.sasl.server.callback.handler.class=com.example.Passwords`);
  expect(second).toMatch(/^error: .*handler\.class.*password\.module names a module/m);
  expect(second).toMatch(/^error: .*jaas\.config.*password\.module names a module/m);
});
