import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { projectRoot } from '../../support/checkout/project.ts';
import { loginAs, StateFolder } from '../../support/commands/state-folder.ts';
import {
  launchOf,
  type TargetName,
  targetName,
  temporaryFolder,
} from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { secured } from '../../support/secured-listeners/security.ts';

/*
 * The built `odradek apply`, `diff` and `export` against a node of ours and one of Apache Kafka. Clients use TLS and
 * SCRAM, and ACLs are enforced. Only the node itself uses its plaintext listeners.
 */

const AGREES = 'The cluster agrees with the files.';
const TEAMS = Array.from({ length: 10 }, (_, index) => `team${index}`);
const WEEK_MS = 604_800_000;

/** The file of a team: 20 topics, a user with its rights, and its quota. */
function teamFile(team: string): string {
  const topics = Array.from(
    { length: 20 },
    (_, index) =>
      `  - {name: ${team}.t${index}, partitions: 2, replicas: 1, config: {retention.ms: ${2 * WEEK_MS}}}`,
  );
  return `owns:
  topics: [${team}.*]
  users: [${team}*]
  acls: [{topic: ${team}.*}, {principal: User:${team}}]
  quotas: [{user: ${team}*}]
topics:
${topics.join('\n')}
users:
  - {name: ${team}, password: {env: PASSWORD_${team}}}
acls:
  - {principal: User:${team}, topic: ${team}., prefix: true, allow: [Read, Write]}
  - {principal: User:${team}, group: ${team}, allow: [Read]}
quotas:
  - {user: ${team}, limits: {producer_byte_rate: 10000000}}
`;
}

/** The pipeline's own login, which is no super user. */
const PIPELINE = `owns:
  acls: [{principal: User:pipeline}]
users:
  - {name: pipeline, password: {env: PASSWORD_pipeline}}
acls:
  - {principal: User:pipeline, cluster: true, allow: [Alter, AlterConfigs]}
  - {principal: User:pipeline, topic: '*', allow: [Create, Delete, Alter, AlterConfigs]}
`;

async function startSecured(name: TargetName) {
  const work = temporaryFolder('apply');
  onTestFinished(work.remove);
  const { nodes, clients } = secured(work.path);
  const tlsPort = await freePort();
  const node = await ClusterProcess.createSingle(await launchOf(name), {
    workDirectory: work.path,
    tlsPort,
    formatArguments: ['--add-scram', 'SCRAM-SHA-256=[name=admin,password=admin-secret]'],
    properties: {
      ...Object.fromEntries(Object.entries(nodes).filter(([key]) => /^(authorizer|ssl\.keystore)/.test(key))),
      'super.users': 'User:ANONYMOUS;User:admin',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SASL_SSL,CONTROLLER:PLAINTEXT',
      'listener.name.ssl.sasl.enabled.mechanisms': 'SCRAM-SHA-256',
      'listener.name.ssl.scram-sha-256.sasl.jaas.config':
        nodes['listener.name.clients.scram-sha-256.sasl.jaas.config']!,
    },
  });
  onTestFinished(() => node.dispose());
  await node.start();
  const folder = new StateFolder((words, { workingDirectory, environment }) =>
    runCommand(process.execPath, [join(projectRoot, 'bin/odradek.mjs'), ...words], {
      cwd: workingDirectory,
      env: { ...process.env, ...environment },
      timeoutMs: 120_000,
      allowedExitCodes: [1, 2],
    }),
  );
  onTestFinished(() => folder[Symbol.dispose]());
  const as = (user: string, password = `${user}-secret`): StateFolder =>
    folder.connect(`127.0.0.1:${tlsPort}`, loginAs(clients.admin, user, password));
  return { folder, as };
}

describe.each([targetName(), 'apache-kafka-4.4.0'] as const)('%s', { timeout: 600_000 }, name => {
  test('goes from nothing to 200 topics with users and rights, and a drift by hand is found and mended', async () => {
    const { folder, as } = await startSecured(name);
    for (const user of [...TEAMS, 'pipeline']) folder.environment[`PASSWORD_${user}`] = `${user}-secret`;
    folder.write('kafka/pipeline.yaml', PIPELINE);
    await as('admin').ok('apply kafka');
    for (const team of TEAMS) folder.write(`kafka/teams/${team}.yaml`, teamFile(team));
    expect((await as('pipeline').run('diff kafka')).exitCode).toBe(2);
    expect(await folder.ok('apply kafka')).toContain('Made 250 changes.');
    expect(await folder.ok('apply kafka')).toContain(`${AGREES} Nothing has been changed.`);
    const exported = await folder.ok('export');
    expect(exported.match(/^ {2}- name: team\d\.t/gm)).toHaveLength(200);
    expect(exported).not.toContain('secret');
    expect((await folder.apply(exported)).stdout).toBe(`${AGREES} Nothing has been changed.\n`);
    await as('team1').ok('produce team1.t0 kept');
    expect((await folder.run('produce team2.t0 denied')).stderr).toContain('TOPIC_AUTHORIZATION_FAILED');

    as('admin');
    for (const command of [
      'config set topic team1.t0 retention.ms=-1 max.message.bytes=2000000',
      'topic delete team2.t1',
      'topic create team3.stray unowned',
      'acl remove write --topic team1. --prefix --execute',
      'acl allow User:app read --topic team4.t0',
      'quota set producer_byte_rate=1024 --user team5',
      'kafka-configs --alter --user team6 --delete-config SCRAM-SHA-256',
      'kafka-configs --alter --user team6 --delete-config SCRAM-SHA-512',
      'kafka-configs --alter --user team7-guest --add-config SCRAM-SHA-256=[password=guest]',
    ])
      await folder.ok(command);
    const drift = await as('pipeline').run('diff kafka --json');
    const changes: { action: string; kind: string; name: string }[] = JSON.parse(drift.stdout).changes;
    expect([drift.exitCode, changes.map(each => `${each.action} ${each.kind} ${each.name}`)]).toEqual([
      2,
      [
        'change topic team1.t0',
        'create topic team2.t1',
        'delete topic team3.stray',
        'create user team6',
        'delete user team7-guest',
        'create acl allow User:team1 Write on Topic prefix team1.',
        'delete acl allow User:app Read on Topic team4.t0',
        'change quota user team5',
      ],
    ]);
    expect((await folder.run('apply kafka --prune')).stderr.match(/needs --allow-data-loss/g)).toHaveLength(
      2,
    );
    expect(await folder.ok('apply kafka --prune --allow-data-loss')).toContain('Made 8 changes.');
    expect(await folder.ok('diff kafka')).toContain(AGREES);
    const unowned = '  - name: unowned\n    partitions: 1\n    replicas: 1\n';
    expect(await folder.ok('export')).toBe(exported.replace('\nusers:', `\n${unowned}users:`));
    await as('team6').ok('produce team6.t0 back');
    expect(await as('team1').ok('consume team1.t0 -e')).toBe('kept\n');

    folder.environment['PASSWORD_team1'] = 'renewed';
    await as('pipeline').ok('apply kafka --set-password team1');
    await as('team1', 'renewed').ok('produce team1.t0 again');

    // Apache Kafka hides its super users, and still only the pipeline has to fear for its rights.
    folder.write('kafka/pipeline.yaml', PIPELINE.replace('[Alter, AlterConfigs]', '[Describe]'));
    expect((await as('pipeline').run('apply kafka --prune')).stderr).toContain('needs --allow-lockout');
    await as('admin').ok('apply kafka --prune');
  });

  test('validates a file before any change, and accepts a state that holds already', async () => {
    const { folder, as } = await startSecured(name);
    const refused = await as('admin').apply(
      'topics:\n  - name: fine\n  - name: typo\n    config:\n      retension.ms: 1\n',
    );
    expect(refused.stderr).toMatch(/^state.yaml:5: cannot create topic typo: INVALID_CONFIG/);
    const config = {
      'retention.ms': 1_000_000,
      'cleanup.policy': ['delete', 'compact'],
      'min.cleanable.dirty.ratio': 0.0001,
    };
    expect((await folder.apply({ topics: [{ name: 'fine', config }] })).stdout).toContain('Made 1 change.');
    await folder.ok('diff state.yaml');
    // The default retention is longer, and only a broker's own configuration tells it.
    expect((await folder.apply({ topics: [{ name: 'fine' }] })).stdout).toContain('Made 1 change.');
    for (const command of [
      'topic create fine -p 1 --if-not-exists',
      'topic alter fine -p 1 -r 1 --delete-config retention.ms',
      'config unset broker all log.retention.ms',
      'acl remove --principal User:absent --execute',
      'quota unset producer_byte_rate --user absent',
    ])
      expect(await folder.run(command), command).toMatchObject({ exitCode: 0, stderr: '' });
  });

  test('takes 1,000 topics', async () => {
    const { folder, as } = await startSecured(name);
    const topics = Array.from(
      { length: 1_000 },
      (_, index) => `  - {name: t${index}, config: {retention.ms: ${WEEK_MS}}}`,
    );
    as('admin').write('state.yaml', `topics:\n${topics.join('\n')}\n`);
    const timed = async (command: string): Promise<string> => {
      const startMs = performance.now();
      const output = await folder.ok(command);
      console.log(`${name}: '${command}' took ${Math.round(performance.now() - startMs)} ms`);
      return output;
    };
    expect(await timed('apply state.yaml')).toContain('Made 1000 changes.');
    expect(await timed('diff state.yaml')).toContain(AGREES);
    expect((await timed('export')).match(/- name: t/g)).toHaveLength(1_000);
  });
});
