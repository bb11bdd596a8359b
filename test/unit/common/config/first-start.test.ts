import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';
import { projectRoot } from '../../../support/checkout/project.ts';

/*
 * When `bin/kafka-server-start.sh` lets a node format its storage. The sample has fixed ports, so `node` is replaced by a
 * script that prints its arguments.
 */

const START = 'bin/kafka-server-start.sh config/server.properties';

/** Runs a line of the shell in a folder with the script and the sample. */
function shell(line: string): string {
  const { path: cwd, remove } = temporaryFolder('first-start');
  onTestFinished(remove);
  for (const name of START.split(' ')) cpSync(join(projectRoot, name), join(cwd, name));
  mkdirSync(join(cwd, 'path'));
  writeFileSync(join(cwd, 'path/node'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
  const env = { PATH: `${join(cwd, 'path')}:${process.env['PATH']}` };
  return execFileSync('sh', ['-ec', line], { cwd, env, encoding: 'utf8' });
}

test.each([
  ['in a fresh clone; after a change of the sample, renew the checksum in the script', START],
  ['by its absolute path', 'bin/kafka-server-start.sh "$PWD/config/server.properties"'],
  ['with another comment', `echo '# mine' >>config/server.properties; ${START}`],
  ['beside the sample cluster', `mkdir -p data/cluster; ${START}`],
  [
    'as a daemon',
    `${START.replace(' ', ' -daemon ')}; until [ -s data/logs/server.out ]; do sleep 0.01; done; cat data/logs/server.log`,
  ],
])('the sample is formatted %s', (_, line) => {
  expect(shell(line)).toMatch(/server start \S*config\/server\.properties --format-if-new\n$/);
});

test.each([
  ['a copy of the sample', 'cp config/server.properties a; bin/kafka-server-start.sh a'],
  ['the sample with a further key', `echo num.partitions=3 >>config/server.properties; ${START}`],
  [
    'the sample with another value',
    `sed s/localhost/kafka-1/ config/* >a; mv a config/server.properties; ${START}`,
  ],
  ['the sample with an override', `${START} --override log.dirs=/mnt/disk`],
  ['the sample in another working directory', 'cd bin; ./kafka-server-start.sh ../config/server.properties'],
  ['an empty mount point', `mkdir data; ${START}`],
  ['a mount point with the logs of a refused start', `mkdir -p data/logs; ${START}`],
  ["the mount point of the node's directory", `mkdir -p data/cluster data/node-1; ${START}`],
  ['a link to a disk that is not mounted', `ln -s nowhere data; ${START}`],
])('%s is not formatted', (_, line) => {
  const output = shell(line);
  expect(output).toContain('server start ');
  expect(output).not.toContain('--format-if-new');
});

test('the script for ZooKeeper succeeds, and names the command that starts the sample', () => {
  const script = join(projectRoot, 'bin/zookeeper-server-start.sh');
  expect(execFileSync(script, ['config/zookeeper.properties'], { encoding: 'utf8' })).toContain(
    `\n  ${START}\n`,
  );
});
