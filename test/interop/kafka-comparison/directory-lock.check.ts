import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerLaunch, BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { HostFolder } from '../../support/commands/host-folder.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { LAST_RELEASE, releasedOdradek } from '../../support/checkout/released-odradek.ts';

/* One process uses a log directory at a time (S12): beside other programs, and across the PID namespaces of containers. */

const CONTAINER = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'];

function newFolder(): string {
  const folder = temporaryFolder('lock');
  onTestFinished(() => folder.remove());
  return folder.path;
}

function inContainer(launch: BrokerLaunch): BrokerLaunch {
  return {
    ...launch,
    command(configFile, workDirectory) {
      const command = launch.command(configFile, workDirectory);
      return {
        ...command,
        file: CONTAINER[0]!,
        args: [...CONTAINER.slice(1), command.file, ...command.args],
      };
    },
  };
}

test.for([
  ['Apache Kafka', () => apacheKafka(), /acquire lock/],
  ['the last release', () => releasedOdradek(LAST_RELEASE), /in use by/],
] as const)(
  '%s and Odradek refuse the directory of each other, until the other is killed',
  async ([, launch, refusal]) => {
    const folder = newFolder();
    const create = async (launch: BrokerLaunch, name: string): Promise<BrokerProcess> => {
      const options = { workDirectory: join(folder, name), dataDirectory: join(folder, 'data') };
      const broker = await ClusterProcess.createSingle(launch, options);
      onTestFinished(() => (broker.running ? broker.kill() : undefined));
      return broker;
    };
    const ours = await create(odradek(), 'ours');
    const oursElsewhere = await create(inContainer(odradek()), 'elsewhere');
    const theirs = await create(await launch(), 'theirs');

    await ours.start();
    await expect(theirs.start()).rejects.toThrow('did not start (1)');
    expect(readFileSync(join(folder, 'theirs', `${theirs.name}.log`), 'utf8')).toMatch(refusal);
    await expect(oursElsewhere.start()).rejects.toThrow('another container');
    await ours.kill();

    await theirs.start();
    await expect(ours.start()).rejects.toThrow(`in use by process ${theirs.pid}`);
    await expect(oursElsewhere.start()).rejects.toThrow('another container');
    await theirs.kill();

    await oursElsewhere.start();
    await expect(theirs.start()).rejects.toThrow('did not start (1)');
    await oursElsewhere.kill();
    await ours.start();
  },
);

test('tools refuse a node of another container, and the machine around it can stop that node', async () => {
  const folder = await HostFolder.create();
  const elsewhere = `${CONTAINER.join(' ')} odradek`;
  const node = folder.start(`${elsewhere} server start server.properties --format-if-new`);
  onTestFinished(() => void node.child.kill('SIGKILL'));
  await node.started(1);
  for (const command of [
    'server stop server.properties',
    'host stop -c server.properties',
    'quorum save recovery -c server.properties',
    'host status -c server.properties',
    'host start -c server.properties --brokers 1',
    'storage format --standalone -t b2RyYWRlay10ZXN0LWNsdQ -c server.properties',
  ]) {
    const { stderr } = await folder.run(`${elsewhere} ${command}`, [1]);
    expect(stderr, command).toContain('in use by a process of another container');
  }
  expect((await folder.run('odradek server stop server.properties')).stdout).toContain('Stopped process');
  expect((await node.result).exitCode).toBe(0);
});
