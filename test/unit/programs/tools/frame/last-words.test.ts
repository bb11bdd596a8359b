import { expect, onTestFinished, test, vi } from 'vitest';
import { withLastWords } from '../../../../../src/programs/tools/frame/last-words.ts';

test.skipIf(process.platform === 'win32')(
  'a process with its own handler, such as a supervisor, gets the signal only once',
  async () => {
    const stop = vi.fn();
    process.on('SIGINT', stop);
    onTestFinished(() => void process.off('SIGINT', stop));
    const said: string[] = [];
    await withLastWords(
      { complain: line => said.push(line) },
      () => ['Interrupted.'],
      async () => void process.emit('SIGINT', 'SIGINT'),
    );
    // Signals are delivered in order, so a repeated SIGINT would arrive before this one.
    const marker = new Promise(resolve => process.once('SIGWINCH', resolve));
    process.kill(process.pid, 'SIGWINCH');
    await marker;
    expect([said, stop.mock.calls.length]).toEqual([['Interrupted.'], 1]);
  },
);
