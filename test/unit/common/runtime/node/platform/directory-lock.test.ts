import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { checkLock, takeLock } from '../../../../../../src/common/runtime/node/platform/directory-lock.ts';
import { LockedError } from '../../../../../../src/common/runtime/runtime.ts';
import { builtUrl } from '../../../../../support/checkout/built-program.ts';

const BUILT = builtUrl('common/runtime/node/platform/directory-lock.js');

let directory: string;
let path: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'odradek-lock-'));
  path = join(directory, '.lock');
});

afterEach(() => {
  rmSync(directory, { recursive: true });
});

function holderOf(lockPath: string): number | 'free' | undefined {
  try {
    takeLock(lockPath).release();
    return 'free';
  } catch (error) {
    if (error instanceof LockedError) return error.holderPid;
    throw error;
  }
}

function exited(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise(resolve => child.on('exit', () => resolve()));
}

describe('the lock of a directory', () => {
  test('is held by one, names its process, and is free after its release', () => {
    const lock = takeLock(path);
    expect(holderOf(path)).toBe(process.pid);
    lock.release();
    expect(holderOf(path)).toBe('free');
    expect(readdirSync(directory)).toEqual([]);
  });

  test('is held by another process until that is killed, and a check changes nothing', async () => {
    const { child, answer } = contend(path);
    expect(await answer).toBe('won');
    expect(holderOf(path)).toBe(child.pid);
    expect(() => checkLock(path)).toThrow(`locked by process ${child.pid}`);
    child.kill('SIGKILL');
    await exited(child);
    checkLock(path);
    expect(readFileSync(path, 'latin1')).toMatch(new RegExp(`^${child.pid} `));
    expect(holderOf(path)).toBe('free');
    checkLock(path);
    expect(existsSync(path)).toBe(false);
  });

  test('is free without the lock of the kernel, also if the file names a running process', () => {
    const own = [`${process.pid} ${process.platform} -\n`, `${process.pid} 1@00000000 0d10c00000abcdef\n`];
    for (const content of ['', '\0\0\0\0', 'x'.repeat(5000), ...own]) {
      writeFileSync(path, content);
      expect(holderOf(path), JSON.stringify(content.slice(0, 30))).toBe('free');
    }
  });

  test.runIf(process.platform === 'linux')('names no process that only has the id in the file', () => {
    const lock = takeLock(path);
    writeFileSync(path, readFileSync(path, 'latin1').replace(/^\d+/, String(process.ppid)));
    expect(holderOf(path)).toBeUndefined();
    lock.release();
  });

  test.each([
    ['a macOS system', '7 darwin -\n'],
    ['an earlier release', '7 1@00000000 0d10000000abcdef\n'],
  ])('of %s, whose lock would not show here, is refused until the file is removed', (holder, line) => {
    writeFileSync(path, process.platform === 'darwin' ? line.replace('darwin', 'linux') : line);
    expect(() => takeLock(path)).toThrow(process.platform === 'darwin' ? 'took this lock' : holder);
    rmSync(path);
    expect(holderOf(path)).toBe('free');
  });

  test('is taken by one of many at once', async () => {
    const contenders = Array.from({ length: 6 }, () => contend(path));
    const answers = await Promise.all(contenders.map(each => each.answer));
    expect(answers.sort()).toEqual(['lost', 'lost', 'lost', 'lost', 'lost', 'won']);
    for (const { child } of contenders) child.stdin!.end();
    await Promise.all(contenders.map(({ child }) => exited(child)));
    expect(readdirSync(directory)).toEqual(['.lock']);
  });

  test.skipIf(process.platform === 'win32')('holds after somebody has removed its file', () => {
    const lock = takeLock(path);
    rmSync(path);
    expect(() => takeLock(path)).toThrow(LockedError);
    takeLock(join(directory, '.host.lock')).release();
    lock.release();
    expect(holderOf(path)).toBe('free');
  });

  test('is not removed by a second release', () => {
    const first = takeLock(path);
    first.release();
    const second = takeLock(path);
    first.release();
    expect(holderOf(path)).toBe(process.pid);
    second.release();
  });
});

/** A process that tries to take the lock, says how it went, and keeps it until its input ends. */
function contend(lockPath: string): { child: ChildProcess; answer: Promise<string> } {
  const program = `
    import { takeLock } from '${BUILT.href}';
    try { takeLock(process.argv[1]); process.stdout.write('won'); }
    catch (error) { process.stdout.write(error.name === 'LockedError' ? 'lost' : String(error)); }
    process.stdin.resume();`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program, lockPath]);
  const answer = new Promise<string>(resolve => child.stdout.once('data', data => resolve(String(data))));
  return { child, answer };
}
