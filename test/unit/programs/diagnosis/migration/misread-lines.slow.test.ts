import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { parsePropertiesFile } from '../../../../../src/common/config/properties/properties-file.ts';
import { misreadLines } from '../../../../../src/programs/diagnosis/migration/misread-lines.ts';
import { projectRoot } from '../../../../support/checkout/project.ts';
import { runCommand } from '../../../../support/processes/run-command.ts';
import { temporaryFolder } from '../../../../support/processes/broker-target.ts';
import { buildProgram } from '../../../../support/checkout/built-program.ts';

buildProgram();

const blockedKeys = (bytes: Buffer) => misreadLines('server.properties', bytes).flatMap(({ names }) => names);

test.each([
  ['\ufefflog.retention.hours=1\nnode.id=1\n', ['log.retention.hours']],
  ['\ufeff# Zürich\r\nnode.id=1\r\n', []],
  ['\ufeffnode.id=1\nnode.id=2\n', []],
  ['node.id=1\nbroker.rack=z\\u00fcrich\nlog.dirs=/bücher\n', []],
  ['node.id=1\nssl.key.password=p\\\n  ässwort\n', ['ssl.key.password']],
])('the file %j has the blockers %j', (text, keys) => {
  expect(blockedKeys(Buffer.from(text))).toEqual(keys);
});

test('a value in Latin-1 is a blocker, and a comment is none', () => {
  expect(blockedKeys(Buffer.from('# Zürich\nbroker.rack=zürich\n', 'latin1'))).toEqual(['broker.rack']);
});

test.runIf(process.platform !== 'win32')(
  'the advice keeps the password that Java reads, and shows none',
  async () => {
    const folder = temporaryFolder('misread');
    onTestFinished(() => folder.remove());
    const path = join(folder.path, 'FILE');
    writeFileSync(path, '\ufeff# A comment\nssl.key.password=pässwort\n');
    const [finding] = misreadLines('FILE', readFileSync(path));
    expect(JSON.stringify(finding)).not.toContain('sswort');
    await runCommand('sh', ['-c', /perl .*/.exec(finding!.advice!)![0]], { cwd: folder.path });
    expect(blockedKeys(readFileSync(path))).toEqual([]);
    expect(parsePropertiesFile('FILE', readFileSync(path)).entries).toMatchObject([{ value: 'pÃ¤sswort' }]);
  },
);

test.runIf(process.platform !== 'win32')('migrate check finds a byte-order mark in a pipe', async () => {
  const cluster = await createCluster();
  onTestFinished(() => cluster.close());
  const script = 'printf %s "$1" | "$2" bin/odradek.mjs migrate check -c /dev/stdin -b "$3"';
  const args = ['\ufefflog.retention.hours=1\n', process.execPath, cluster.bootstrapServers];
  const { stdout } = await runCommand('sh', ['-c', script, 'sh', ...args], {
    cwd: projectRoot,
    allowedExitCodes: [2],
  });
  expect(stdout).toContain('Apache Kafka ignores log.retention.hours');
});
