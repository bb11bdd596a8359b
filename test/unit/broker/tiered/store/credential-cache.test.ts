import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { startProxy } from '../../../../support/tier/mock-proxy.ts';
import { s3Error } from '../../../../support/tier/mock-s3.ts';
import { TEST_BUCKET, TEST_KEY_ID, TEST_SECRET } from '../../../../support/tier/s3-properties.ts';
import { s3Fixture } from './s3-fixture.ts';
import { failureOf } from '../../../../support/tier/store-contract.ts';

const s3 = s3Fixture();
const folder = mkdtempSync(join(tmpdir(), 'odradek-credentials-'));
afterAll(() => rmSync(folder, { recursive: true }));

const NO_KEYS = {
  'rsm.config.storage.aws.access.key.id': null,
  'rsm.config.storage.aws.secret.access.key': null,
};
const HOUR_MS = 3_600_000;
const lastToken = () => s3.mock.requests.at(-1)!.headers['x-amz-security-token'];

function fileWith(name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

/** A server on 127.0.0.1 that gives credentials of a role, with a new token each time, in all three protocols. */
async function startIssuer() {
  const issuer = {
    url: '',
    asked: [] as string[],
    forms: [] as string[],
    issued: 0,
    cuts: 0,
    failure: undefined as string | undefined,
  };
  const server = createServer(async (request, response) => {
    const { method, url, headers } = request;
    const body = Buffer.concat(await request.toArray()).toString();
    issuer.asked.push(
      `${method} ${url} ${headers.authorization ?? headers['x-aws-ec2-metadata-token'] ?? body}`.trim(),
    );
    issuer.forms.push(body);
    if (issuer.cuts-- > 0) return void response.destroy();
    if (issuer.failure !== undefined) return void response.writeHead(403).end(issuer.failure);
    if (url === '/garbled') return void response.end('hidden');
    if (url === '/latest/api/token') return void response.end('session');
    if (url!.endsWith('/security-credentials/')) return void response.end('broker-role\n');
    const Expiration = new Date(Date.now() + s3.aheadMs + HOUR_MS).toISOString();
    const fields = { AccessKeyId: TEST_KEY_ID, SecretAccessKey: TEST_SECRET, Expiration };
    const Token = `token-${++issuer.issued}`;
    const elements = Object.entries({ ...fields, SessionToken: Token }).map(
      ([name, text]) => `<${name}>${text}</${name}>`,
    );
    const action = new URLSearchParams(body).get('Action');
    const result = `<${action}Result><Credentials>${elements.join('')}</Credentials></${action}Result>`;
    response.end(
      action ? `<${action}Response>${result}</${action}Response>` : JSON.stringify({ ...fields, Token }),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  issuer.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return issuer;
}

function openWith(provider: string, url: string, variables: Record<string, string> = {}) {
  const properties = {
    ...NO_KEYS,
    'rsm.config.storage.aws.credentials.provider.class': `software.amazon.awssdk.auth.credentials.${provider}`,
    'rsm.config.storage.aws.credentials.endpoint.url': url,
  };
  return s3.open({ properties, variables });
}

test('without keys the variables count', async () => {
  const variables = {
    AWS_ACCESS_KEY_ID: TEST_KEY_ID,
    AWS_SECRET_ACCESS_KEY: TEST_SECRET,
    AWS_SESSION_TOKEN: 't',
  };
  await s3.open({ properties: NO_KEYS, variables }).list('');
  expect(lastToken()).toBe('t');
});

test('no role is asked for unless the configuration names its provider', async () => {
  const issuer = await startIssuer();
  const variables = {
    AWS_CONTAINER_CREDENTIALS_FULL_URI: issuer.url,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: issuer.url,
    AWS_ENDPOINT_URL_STS: issuer.url,
    AWS_WEB_IDENTITY_TOKEN_FILE: fileWith('identity', 'x'),
    AWS_ROLE_ARN: 'role',
  };
  const failure = await failureOf(s3.open({ properties: NO_KEYS, variables }).list(''));
  expect(failure).toMatch(/^credentials: .*lacks AWS_ACCESS_KEY_ID.*credentials.provider.class/);
  expect([issuer.asked, s3.mock.requests]).toEqual([[], []]);
});

test('a file is read again, in either form, and a half-written one changes nothing', async () => {
  const aiven = `rsm.config.storage.aws.access.key.id=${TEST_KEY_ID}\r\naws.secret.access.key=${TEST_SECRET}\r\n`;
  const path = fileWith('keys', Buffer.from(`\ufeff${aiven}`, 'utf16le'));
  const store = s3.open({ properties: { ...NO_KEYS, 'rsm.config.storage.aws.credentials.file': path } });
  await store.list('');
  fileWith('keys', '[default]\naws_access');
  s3.aheadMs += 11_000;
  await store.list('');
  const amazon = (token: string) =>
    `[default]\naws_access_key_id = ${TEST_KEY_ID}\naws_secret_access_key = ${TEST_SECRET}\naws_session_token = ${token}\n`;
  fileWith('keys', amazon('new'));
  s3.aheadMs += 11_000;
  await store.list('');
  expect(lastToken()).toBe('new');
  // A refusal has the file read at once.
  fileWith('keys', amazon('newest'));
  s3.mock.failNext('ListObjects', s3Error(400, 'ExpiredToken'));
  await store.list('');
  expect(lastToken()).toBe('newest');
});

test.each([
  ['[a]\n[b]\n', 'several profiles'],
  ['aws.access.key.id=a\n', 'needs the keys'],
  ['aws.access.key.id=a\naws.secret.access.key=b\naws.session.token=hidden\\nvalue', 'not ASCII'],
])('a file with %j is named, and not quoted', async (content, expected) => {
  const path = fileWith('wrong', content);
  const failure = await failureOf(
    s3.open({ properties: { ...NO_KEYS, 'rsm.config.storage.aws.credentials.file': path } }).list(''),
  );
  expect(failure).toMatch(new RegExp(`^credentials: .*${path}: .*${expected}`));
  expect(failure).not.toContain('hidden');
});

test('a web identity is exchanged once, and again with the new token before the credentials expire', async () => {
  const issuer = await startIssuer();
  const variables = {
    AWS_WEB_IDENTITY_TOKEN_FILE: fileWith('identity', 'first'),
    AWS_ROLE_ARN: 'arn:role',
  };
  const store = openWith('WebIdentityTokenFileCredentialsProvider', issuer.url, variables);
  await Promise.all([store.list(''), store.list('')]);
  expect(issuer.asked).toEqual([
    expect.stringMatching(
      /^POST \/ Action=AssumeRoleWithWebIdentity.*RoleArn=arn%3Arole.*Token=first&RoleSessionName=odradek-1$/,
    ),
  ]);
  fileWith('identity', 'second');
  s3.aheadMs = HOUR_MS - 60_000;
  await expect.poll(() => store.list('').then(lastToken)).toBe('token-2');
  expect(issuer.asked.at(-1)).toMatch(/Token=second&/);
});

test('the credentials of a container serve while their server is away, until they expire', async () => {
  const issuer = await startIssuer();
  const variables = { AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: fileWith('pod', 'pod-token') };
  const store = openWith('ContainerCredentialsProvider', `${issuer.url}/v1/credentials`, variables);
  await store.list('');
  expect(issuer.asked).toEqual(['GET /v1/credentials pod-token']);
  issuer.failure = '<Error><Code>AccessDenied</Code><Message>pod-token</Message></Error>';
  s3.aheadMs = HOUR_MS - 60_000;
  await store.list('');
  expect(lastToken()).toBe('token-1');
  s3.aheadMs = HOUR_MS + 60_000;
  expect(await failureOf(store.list(''))).toMatch(
    /^credentials: .*the role of the container: Server responded with status: 403$/,
  );
});

test('an instance asks for a session, its role, and the credentials', async () => {
  const issuer = await startIssuer();
  await openWith('InstanceProfileCredentialsProvider', issuer.url).list('');
  expect(issuer.asked).toEqual([
    'PUT /latest/api/token',
    'GET /latest/meta-data/iam/security-credentials/ session',
    'GET /latest/meta-data/iam/security-credentials/broker-role session',
  ]);
  expect(lastToken()).toBe('token-1');
});

test('a request for credentials that gets no answer is repeated', async () => {
  const issuer = await startIssuer();
  issuer.cuts = 1;
  await openWith('ContainerCredentialsProvider', issuer.url).list('');
  expect(issuer.asked).toHaveLength(2);
});

describe("Amazon's chain", () => {
  const AIVEN = {
    ...NO_KEYS,
    'remote.log.storage.url': null,
    'remote.log.storage.manager.class.name': 'io.aiven.kafka.tieredstorage.RemoteStorageManager',
    'rsm.config.storage.backend.class': 'io.aiven.kafka.tieredstorage.storage.s3.S3Storage',
    'rsm.config.storage.s3.bucket.name': TEST_BUCKET,
  };
  const NAMED = {
    ...NO_KEYS,
    'rsm.config.storage.aws.credentials.provider.class': 'DefaultCredentialsProvider',
  };
  const keysWith = (token: string) =>
    `aws_access_key_id = ${TEST_KEY_ID}\r\naws_secret_access_key=${TEST_SECRET} # old\naws_session_token = ${token}\n`;

  /** Every server of the chain is the issuer. */
  async function setUp() {
    const issuer = await startIssuer();
    const servers = {
      AWS_ENDPOINT_URL_STS: issuer.url,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: issuer.url,
      AWS_EC2_METADATA_DISABLED: '',
    };
    const open = (variables: Record<string, string>, properties: Record<string, string | null> = AIVEN) =>
      s3.open({ properties, variables: { ...servers, ...variables } });
    return { issuer, open };
  }

  test.each([
    ["Aiven's class without keys", AIVEN],
    ['DefaultCredentialsProvider', NAMED],
  ])('with %s takes the first place that is set up, and asks no other', async (_, properties) => {
    const { issuer, open } = await setUp();
    const places: [Record<string, string>, RegExp][] = [
      [{}, /^token-\d PUT \/latest\/api\/token/],
      [{ AWS_CONTAINER_CREDENTIALS_FULL_URI: `${issuer.url}/pod` }, /^token-\d GET \/pod$/],
      [
        { AWS_SHARED_CREDENTIALS_FILE: fileWith('shared', `[default]\n${keysWith('profile')}`) },
        /^profile $/,
      ],
      [
        { AWS_WEB_IDENTITY_TOKEN_FILE: fileWith('identity', 'x'), AWS_ROLE_ARN: 'r' },
        /^token-\d POST .*Token=x&/,
      ],
      [
        { AWS_ACCESS_KEY_ID: TEST_KEY_ID, AWS_SECRET_ACCESS_KEY: TEST_SECRET, AWS_SESSION_TOKEN: 'env' },
        /^env $/,
      ],
    ];
    const variables = {};
    for (const [more, expected] of places) {
      await open(Object.assign(variables, more), properties).list('');
      expect(`${lastToken()} ${issuer.asked.splice(0).join()}`).toMatch(expected);
    }
  });

  test('does not go on after a place that fails, and leaves an instance alone that is switched off', async () => {
    const { issuer, open } = await setUp();
    const failureWith = (variables: Record<string, string>) => failureOf(open(variables).list(''));
    expect(
      await failureWith({ AWS_WEB_IDENTITY_TOKEN_FILE: join(folder, 'none'), AWS_ROLE_ARN: 'r' }),
    ).toContain(`no such file or directory, open '${join(folder, 'none')}'`);
    expect(await failureWith({ AWS_PROFILE: 'typo' })).toMatch(/^credentials: .*the profile typo: /);
    expect(await failureWith({ AWS_EC2_METADATA_DISABLED: 'TRUE' })).toContain('AWS_EC2_METADATA_DISABLED');
    expect(issuer.asked).toEqual([]);
  });

  test('reads the profile in the home directory again, and never leaves it for the instance', async () => {
    const { issuer, open } = await setUp();
    mkdirSync(join(folder, '.aws'));
    fileWith('.aws/config', `[default]\n${keysWith('config')}`);
    fileWith('.aws/credentials', `[default]\n${keysWith('first')}[other]\n${keysWith('other')}`);
    const store = open({ HOME: folder, AWS_SHARED_CREDENTIALS_FILE: '', AWS_CONFIG_FILE: '' });
    const tokens = [await store.list('').then(lastToken)];
    fileWith('.aws/config', '');
    for (const content of ['', `[default]\n${keysWith('second')}`]) {
      fileWith('.aws/credentials', content);
      s3.aheadMs += 11_000;
      tokens.push(await store.list('').then(lastToken));
    }
    expect([tokens, issuer.asked]).toEqual([['first', 'first', 'second'], []]);
  });

  test.each([
    [`source_profile = base\n[profile base]\n${keysWith('base')}`, 1],
    [`source_profile = broker\n${keysWith('own')}`, 1],
    ['credential_source = Ec2InstanceMetadata', 4],
  ])('assumes the role of a profile with %j', async (lines, requests) => {
    const { issuer, open } = await setUp();
    const file = fileWith('roles', `[profile broker]\nrole_arn = arn:role\nexternal_id = 7\n${lines}`);
    const store = open({ AWS_PROFILE: 'broker', AWS_CONFIG_FILE: file });
    await store.list('');
    s3.aheadMs += 11_000;
    await store.list('');
    expect([issuer.asked.length, lastToken()]).toEqual([requests, `token-${issuer.issued}`]);
    expect(issuer.asked.at(-1)).toMatch(
      new RegExp(`Credential=${TEST_KEY_ID}/\\d+/[\\w-]+/sts/.*x-amz-security-token`),
    );
    expect(issuer.forms.at(-1)).toMatch(/^Action=AssumeRole&.*RoleArn=arn%3Arole.*ExternalId=7\b/);
  });

  test.each([
    ['role_arn = a', 'Could not resolve credentials using profile: [default]'],
    ['aws_access_key_id = hidden', 'Could not resolve credentials using profile: [default]'],
    ['role_arn = a\nweb_identity_token_file = /none', "/none'"],
    [
      'role_arn = a\nsource_profile = b\n[profile b]\nrole_arn = b\nsource_profile = default',
      'Detected a cycle',
    ],
  ])('names a profile with %j', async (lines, expected) => {
    const { issuer, open } = await setUp();
    const failure = await failureOf(
      open({ AWS_CONFIG_FILE: fileWith('wrong', `[default]\n${lines}`) }).list(''),
    );
    expect([failure, issuer.asked]).toEqual([expect.stringContaining(expected), []]);
    expect(failure).not.toContain('hidden');
  });

  test('runs the program of a profile', async () => {
    const { open } = await setUp();
    const printed = {
      Version: 1,
      AccessKeyId: TEST_KEY_ID,
      SecretAccessKey: TEST_SECRET,
      SessionToken: 'printed',
    };
    const program = fileWith('print.mjs', `process.stdout.write('${JSON.stringify(printed)}');`);
    const lines = `[default]\ncredential_process = "${process.execPath}" "${program}"`;
    await open({ AWS_CONFIG_FILE: fileWith('program', lines) }).list('');
    expect(lastToken()).toBe('printed');
  });

  test("asks STS through the proxy, and a container's or an instance's server never", async () => {
    const { issuer, open } = await setUp();
    const proxy = await startProxy(Number(new URL(issuer.url).port));
    const identity = { AWS_WEB_IDENTITY_TOKEN_FILE: fileWith('identity', 'x'), AWS_ROLE_ARN: 'r' };
    await open({ ...identity, http_proxy: proxy.url, AWS_ENDPOINT_URL_STS: 'http://sts.test' }).list('');
    for (const variable of ['AWS_CONTAINER_CREDENTIALS_FULL_URI', 'AWS_EC2_METADATA_SERVICE_ENDPOINT'])
      await open({ http_proxy: proxy.url, [variable]: issuer.url }).list('');
    const others = s3.asked.filter(({ url }) => url.startsWith(issuer.url));
    expect([others, lastToken()]).toEqual([[], 'token-3']);
    expect(proxy.asked).toEqual(['POST http://sts.test/']);
  });
});

test('an answer that is not JSON is not quoted', async () => {
  const issuer = await startIssuer();
  const failure = await failureOf(openWith('ContainerCredentialsProvider', `${issuer.url}/garbled`).list(''));
  expect(failure).toMatch(/the role of the container: the answer is not JSON$/);
});
