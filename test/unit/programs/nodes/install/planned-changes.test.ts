import { expect, test } from 'vitest';
import { changeLines, plannedChanges } from '../../../../../src/programs/nodes/install/planned-changes.ts';
import { installedPath } from '../../../../../src/programs/nodes/layout.ts';

const SETTINGS =
  'ssl.keystore.location=/etc/odradek/node.pem\nauthorizer.module=/etc/odradek/rules.mjs\nnum.partitions=2\n';
const PRESENT = { 'server.properties': SETTINGS, 'node.pem': 'a', 'rules.mjs': 'a', 'host.conf': 'A=1' };

function plan(changed: Record<string, string>) {
  const byPath = (files: Record<string, string>) =>
    new Map(Object.entries(files).map(([name, text]) => [installedPath(name), Buffer.from(text)]));
  return plannedChanges(byPath({ ...PRESENT, ...changed }), path => byPath(PRESENT).get(path));
}

test.each([
  ['node.pem', 'b', false],
  ['rules.mjs', 'b', true],
  ['host.conf', 'A=2', true],
  ['host.conf', '# Why.\nA=1', false],
  ['server.properties', `# Why.\n${SETTINGS}`, false],
  ['server.properties', `${SETTINGS}num.partitions=3`, true],
])('a change of %s to %j needs a restart: %s', (name, text, needsRestart) => {
  expect(plan({ [name]: text }).files).toEqual([
    { path: installedPath(name), kind: 'changed', needsRestart },
  ]);
});

test('keys are shown with both values, and no secret is, wherever it stands', () => {
  const added = [
    'ssl.key.password=hunter2',
    'hunter2',
    'log.retention.ms=1\\\nhunter2',
    'plugin.token=hunter2',
    'log.retention.hours=8',
  ];
  expect(
    changeLines(plan({ 'server.properties': SETTINGS.replace('num.partitions=2', added.join('\n')) })),
  ).toEqual([
    '  log.retention.hours: (not set) -> 8',
    '  log.retention.ms: (not set) -> (hidden)',
    '  num.partitions: 2 -> (not set)',
    '  plugin.token: (not set) -> (hidden)',
    '  ssl.key.password: (not set) -> (hidden)',
    '  /etc/odradek/server.properties: changed',
  ]);
});
