import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { builtUrl } from '../../../../../support/checkout/built-program.ts';

const DIST = `${builtUrl('').href}/`;

/** Takes every free descriptor before each step, as a flood of sockets would. */
const PROGRAM = `
import { openSync } from 'node:fs';
import { DirectoryLanes } from '${DIST}broker/log/disk/directory-lanes.js';
import { NodeRuntime } from '${DIST}common/runtime/node/node-runtime.js';
import { spareDescriptors } from '${DIST}common/runtime/node/disk/spare-descriptors.js';
const [folder, spares] = process.argv.slice(1);
spareDescriptors.keep(Number(spares));
const runtime = new NodeRuntime();
const { disk } = runtime;
const logs = new DirectoryLanes(runtime, [folder]);
const flood = () => { try { for (;;) openSync('/dev/null', 'r'); } catch {} };
const files = [];
try {
  for (let i = 0; i < 40; i++) {
    const directory = folder + '/' + i;
    const steps = [
      () => disk.makeDirectorySync(directory),
      () => files.push(logs.openSync(folder + '/' + i + '.log', 'write')),
      () => files[i >> 1].write([Buffer.from('x')], 0),
      () => disk.replaceFileSync(directory + '/state', Buffer.from('x')),
      () => disk.readFileSync(directory + '/state'),
      () => disk.readDirectorySync(directory),
      () => disk.open(directory + '/state', 'read').then(file => file.close()),
      () => logs.syncDirectory(directory),
      () => logs.removeTree(directory),
    ];
    for (const step of steps) { flood(); await step(); }
  }
  process.exitCode = 0;
} catch (error) {
  process.exitCode = error.code === 'EMFILE' ? 24 : 1;
}
logs.close();
`;

function run(spares: number): void {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-spare-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const node = [process.execPath, '--input-type=module', '-e', PROGRAM, folder, `${spares}`];
  execFileSync('sh', ['-c', 'ulimit -n 128; exec "$0" "$@"', ...node]);
}

test('files are opened, replaced, synced and removed while sockets take every free descriptor', () => {
  run(4);
  expect(() => run(0)).toThrow(expect.objectContaining({ status: 24 }));
});
