import { expect, test } from 'vitest';
import { readJournal } from '../../../../src/programs/support/node-log.ts';

const journalOf = (output: string, errorOutput = '') =>
  readJournal({ run: async () => ({ exitCode: 0, output, errorOutput }) });

test('the journal begins with its oldest line, and a line that was cut off is dropped', async () => {
  expect(await journalOf('third\nsecond\nfirst password=cu')).toBe('second\nthird');
});

test('an empty journal is an error with the cause and advice', async () => {
  await expect(journalOf('', 'No journal files were opened.\n')).rejects.toThrow(
    /\(No journal files were opened\.\)\. Use sudo/,
  );
});
