import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CREATE_ACLS } from '../../../../../../src/common/protocol/messages/30-create-acls.ts';
import { NodeRuntime } from '../../../../../../src/common/runtime/node/node-runtime.ts';
import {
  AclOperationCode,
  AclPermission,
  AclResourceType,
  PatternType,
} from '../../../../../../src/common/security/acl/acl.ts';
import { runOdradek } from '../../../../../../src/programs/tools/odradek/odradek-command.ts';
import { snippetWith } from '../../../../../support/manual/document-snippets.ts';
import { TestBroker } from '../../../../../support/in-process/test-broker.ts';
import { sendOnce } from '../../../../../support/wire/wire-client.ts';

let broker: TestBroker;

async function why(...args: string[]): Promise<{ exitCode: number | undefined; printed: string }> {
  const printed: string[] = [];
  let exitCode: number | undefined;
  const context = {
    runtime: new NodeRuntime(),
    workingDirectory: '/',
    hostName: 'localhost',
    environment: {},
    terminal: false,
    print: (line: string) => printed.push(line),
    complain: (line: string) => printed.push(line),
  };
  const command = ['acl', 'why', '-b', broker.bootstrap, ...args];
  await runOdradek(command, '0', context, code => {
    exitCode = code;
  });
  return { exitCode, printed: printed.join('\n').replaceAll(broker.bootstrap, 'HOST') };
}

const of = (principal: string, operation: string, ...rest: string[]) =>
  why('--principal', principal, '--operation', operation, ...rest);

describe('odradek acl why', () => {
  beforeAll(async () => {
    const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer';
    broker = await TestBroker.start({
      properties: { 'authorizer.class.name': authorizer, 'super.users': 'User:ANONYMOUS' },
    });
    const acl = { resourceType: AclResourceType.TOPIC, resourcePatternType: PatternType.PREFIXED, host: '*' };
    const creations = [
      { principal: 'User:shop', operation: AclOperationCode.WRITE, permissionType: AclPermission.ALLOW },
      { principal: 'User:guest', operation: AclOperationCode.ALL, permissionType: AclPermission.DENY },
      {
        principal: 'User:shop',
        host: '2001:db8::1',
        operation: AclOperationCode.ALL,
        permissionType: AclPermission.DENY,
      },
    ].map(each => ({ ...acl, resourceName: 'or', ...each }));
    const answer = await sendOnce(broker.port, CREATE_ACLS, 3, { creations });
    expect(answer.results.map(({ errorCode }) => errorCode)).toEqual([0, 0, 0]);
  });

  afterAll(async () => {
    await broker?.close();
  });

  test('names the rule that allows an operation', async () => {
    expect(await of('User:shop', 'Write', '--topic', 'orders')).toEqual({
      exitCode: 0,
      printed: 'User:shop may Write the topic orders: ALLOW User:shop WRITE on TOPIC PREFIXED or from *',
    });
    expect((await of('User:ANONYMOUS', 'alter', '--cluster')).printed).toBe(
      'User:ANONYMOUS may Alter the cluster: super.users names this principal',
    );
  });

  test('does what the page on authorization says', async () => {
    const [, , , ...args] = snippetWith('acl why').trim().split(' ');
    expect(await why(...args)).toMatchObject({
      exitCode: 1,
      printed: expect.stringContaining('--add --allow-principal User:shop --operation Read --topic orders'),
    });
  });

  test('gives the command that would allow what is denied', async () => {
    expect(await of('User:shop', 'Read', '--group', "it's", '--host', '10.0.0.1')).toEqual({
      exitCode: 1,
      printed: [
        "User:shop may not Read the group it's: no ACL allows it",
        '',
        'To allow it:',
        '  kafka-acls.sh --bootstrap-server HOST --add --allow-principal User:shop --allow-host 10.0.0.1' +
          " --operation Read --group 'it'\\''s'",
      ].join('\n'),
    });
    const denied = JSON.parse((await of('User:guest', 'Read', '--topic', 'orders', '--json')).printed);
    expect(denied).toMatchObject({
      isAllowed: false,
      rule: 'DENY User:guest ALL on TOPIC PREFIXED or from *',
      command:
        'kafka-acls.sh --bootstrap-server HOST --remove --deny-principal User:guest --operation All --topic or' +
        ' --resource-pattern-type prefixed',
    });
  });

  test('knows an address in any spelling, and advises the spelling of the ACL', async () => {
    const { printed } = await of('User:shop', 'Write', '--topic', 'orders', '--host', '2001:DB8:0:0:0:0:0:1');
    expect(printed).toContain('--remove --deny-principal User:shop --deny-host 2001:db8::1');
  });

  test('passes the file of client settings on to that command', async () => {
    const { printed } = await of('User:shop', 'Alter', '--cluster', '--command-config', '/dev/null');
    expect(printed).toContain('kafka-acls.sh --bootstrap-server HOST --command-config /dev/null --add');
  });

  test.each([
    ['name one resource', ['--principal', 'User:x', '--operation', 'Read']],
    ['--operation: it must be one of Read', ['--principal', 'User:x', '--operation', 'Eat', '--cluster']],
    [
      "write the client's IP address",
      ['--principal', 'User:x', '--operation', 'Read', '--cluster', '--host', 'app'],
    ],
    ['write it as User:x', ['--principal', 'x', '--operation', 'Read', '--topic', 't']],
  ])('refuses a question with an explanation: %s', async (message, args) => {
    await expect(why(...args)).rejects.toThrow(message);
  });
});
