import { mkdirSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { startCommand } from '../../support/processes/run-command.ts';
import { type Costs, LockStep } from './lock-step.ts';
import { Probe } from './probe.ts';

/* Programs with known costs. They show that the probe sees the calls of this version of Node. */

/** Runs a program that has `fs`, the folder `dir`, and the descriptor `fd` of a new file in it. Opening it is one operation. */
async function costsOf(code: string): Promise<Costs> {
  const folder = temporaryFolder('lock-step');
  onTestFinished(folder.remove);
  const steps = new LockStep(await Probe.create(realpathSync(folder.path)));
  onTestFinished(() => steps.close());
  const dir = join(steps.probe.dataFolder, '1');
  mkdirSync(dir, { recursive: true });
  const program = `const dir = process.argv[1], fd = fs.openSync(dir + '/a', 'w+'); (async () => { ${code} })()`;
  return steps.run(() => {
    const options = { cwd: projectRoot, env: steps.probe.environment(0) };
    const { child, result } = startCommand(process.execPath, ['--eval', program, dir], options);
    steps.watch(0, child.pid!);
    return result;
  });
}

test('each way to read and write is counted', async () => {
  const costs = await costsOf(`
    const libc = require('koffi').load(null), bytes = Buffer.alloc(10);
    for (const at of [null, 0]) fs.writeSync(fd, bytes, 0, 10, at), fs.writevSync(fd, [bytes, bytes], at);
    const again = await fs.promises.open(dir + '/a');
    for (const at of [null, 0]) await again.read(bytes, 0, 10, at), await again.readv([bytes, bytes], at);
    libc.func('long pread(int, void *, size_t, long)')(fd, bytes, 3, 0);
    libc.func('long sendfile(int, int, void *, size_t)')(1, fd, Buffer.alloc(8), 4);`);
  expect(costs).toMatchObject({ bytesWritten: 60, bytesRead: 67, fileOperations: 12 });
});

test('each operation on names is counted, but only in the data folder', async () => {
  const costs = await costsOf(`
    fs.mkdirSync(dir + '/b'), fs.readdirSync(dir + '/b'), fs.opendirSync(dir + '/b').closeSync(), fs.rmdirSync(dir + '/b');
    fs.linkSync(dir + '/a', dir + '/c'), fs.renameSync(dir + '/c', dir + '/d'), fs.unlinkSync(dir + '/d');
    fs.statSync(dir + '/a'), fs.fstatSync(fd), fs.accessSync(dir + '/a'), fs.ftruncateSync(fd, 0);
    fs.readFileSync('package.json');`);
  expect(costs).toMatchObject({ bytesRead: 0, fileOperations: 12 });
});

test('fsyncs at the same time are one in a row, and a timer is none', async () => {
  const costs = await costsOf(`
    const sync = () => util.promisify(fs.fsync)(fd);
    fs.fdatasyncSync(fd);
    await Promise.all([sync(), sync(), sync()]);
    await new Promise(resolve => setTimeout(resolve, 30_000));
    await sync();`);
  expect(costs).toMatchObject({ fsyncs: 5, fsyncsInARow: 3 });
});
