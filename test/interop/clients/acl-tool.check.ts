import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fetchApacheKafka, quietLogging } from '../../support/apache-kafka/apache-kafka.ts';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { atBroker, snippetWith } from '../../support/manual/document-snippets.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { KafkaToolDriver } from '../../support/kafka-tools/kafka-tool-driver.ts';

let target: StartedTarget;
let tools: KafkaToolDriver;

beforeAll(async () => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  };
  target = await startTarget('acl-tool', { properties });
  tools = await KafkaToolDriver.start();
});

afterAll(async () => {
  await tools?.close();
  await target?.dispose();
});

function tool(mainClass: string, args: string[]): Promise<string> {
  const withServer = ['--bootstrap-server', target.broker.bootstrap, ...args];
  return tools.runWell(`org.apache.kafka.tools.${mainClass}`, withServer);
}

const acls = (...args: string[]) => tool('AclCommand', args);
const topics = (...args: string[]) => tool('TopicCommand', args);

describe("Apache Kafka's kafka-acls", () => {
  test('does what docs/operators/AUTHORIZATION.md says, with the configuration that it gives', async () => {
    const lines = snippetWith('authorizer.class.name=').trim().split('\n');
    const properties = Object.fromEntries(
      lines.map(line => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
    );
    const { broker, dispose } = await startTarget('acl-snippets', { properties });
    const folder = temporaryFolder('acl-program');
    try {
      const libraries = await fetchApacheKafka('4.4.0');
      const flags = [...JAVA_FLAGS, ...quietLogging()].join(' ');
      const java = `java ${flags} -cp '${libraries}/*' org.apache.kafka.tools.AclCommand`;
      writeFileSync(join(folder.path, 'kafka-acls.sh'), `#!/bin/sh\nexec ${java} "$@"\n`, { mode: 0o755 });
      const env = { ...process.env, PATH: `${folder.path}:${process.env['PATH']}` };
      const text = atBroker(snippetWith('--producer --topic orders'), broker.bootstrap);
      const { stdout } = await runCommand('sh', ['-e', '-c', text], { env, timeoutMs: 280_000 });
      expect(stdout).toContain('ResourcePattern(resourceType=TOPIC, name=team., patternType=PREFIXED)');
    } finally {
      await dispose();
      folder.remove();
    }
  });

  test('adds, lists and removes ACLs', async () => {
    const producer = ['--producer', '--topic', 'orders', '--allow-principal', 'User:app'];
    expect(await acls('--add', ...producer)).toContain('(principal=User:app, host=*, operation=WRITE');
    await acls(
      '--add',
      '--deny-principal',
      'User:guest',
      '--deny-host',
      '10.0.0.1',
      '--operation',
      'All',
      '--group',
      'g-',
      '--resource-pattern-type',
      'prefixed',
    );
    const listed = await acls('--list');
    expect(listed).toContain('ResourcePattern(resourceType=TOPIC, name=orders, patternType=LITERAL)');
    expect(listed).toContain('(principal=User:app, host=*, operation=CREATE, permissionType=ALLOW)');
    expect(listed).toContain('(principal=User:guest, host=10.0.0.1, operation=ALL, permissionType=DENY)');
    await acls('--remove', '--force', ...producer);
    const left = await acls('--list');
    expect(left).not.toContain('User:app');
    expect(left).toContain('User:guest');
  });

  test('takes the client what it denies', async () => {
    await topics('--create', '--topic', 'secret');
    expect(await topics('--list')).toContain('secret');
    await acls('--add', '--allow-principal', 'User:other', '--operation', 'All', '--topic', 'secret');
    expect(await topics('--list')).not.toContain('secret');
    await expect(topics('--delete', '--topic', 'secret')).rejects.toThrow('does not exist');
  });
});
