import { describe, expect, it } from 'vitest';
import { ReplacedFile } from '../../../../../src/broker/log/disk/replaced-file.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

const PATH = '/data/checkpoint';

function opened() {
  const runtime = new ManualRuntime();
  const { disk } = runtime;
  disk.makeDirectorySync('/data');
  const file = new ReplacedFile(disk, PATH);
  file.replaceNow(Buffer.from('first'));
  const replace = (text: string) => file.replace(() => ({ content: Buffer.from(text), onReplaced() {} }));
  return { runtime, disk, file, replace };
}

describe('a replaced file', () => {
  it('has the new content after a power failure', async () => {
    const { disk, replace } = opened();
    await replace('second');
    disk.crash('lose');
    expect(disk.contentOf(PATH).toString()).toBe('second');
  });

  it('is not overwritten by a slow replacement that began earlier', async () => {
    const { runtime, disk, file, replace } = opened();
    disk.hangs = () => true;
    const slow = replace('second');
    await runtime.settle();
    file.replaceNow(Buffer.from('third'));
    disk.release();
    await slow;
    expect([disk.contentOf(PATH).toString(), disk.paths()]).toEqual(['third', [PATH]]);
  });
});
